import { useEffect, useState } from 'react';
import { useSettled } from '@/ui/useSettled';
import { type Findings, type Row, read, type Source } from './rows';

/** The rows that a preview reads. */
const ROWS = 100;

/** The first rows of a source, or why it is refused. */
export interface Previewed {
  of: Source;
  findings?: Findings;
  importKey?: string;
  rows: Row[];
  error?: unknown;
}

async function preview(of: Source, signal: AbortSignal): Promise<Previewed> {
  try {
    const { findings, importKey, parts } = await read(of, signal, ROWS);
    const rows: Row[] = [];
    for await (const part of parts) rows.push(...part.rows);
    return { of, findings, importKey, rows };
  } catch (error) {
    return { of, rows: [], error };
  }
}

/** The latest preview. While a new one loads, its `of` is not `source`. */
export function usePreview(source: Source | undefined): Previewed | undefined {
  const settled = useSettled(source);
  const [previewed, setPreviewed] = useState<Previewed>();
  useEffect(() => {
    if (!settled) return;
    const controller = new AbortController();
    void preview(settled, controller.signal).then((result) => controller.signal.aborted || setPreviewed(result));
    return () => controller.abort();
  }, [settled]);
  return previewed?.of.file === source?.file ? previewed : undefined;
}
