import { memo } from 'react';
import { useUtc } from '@/app/preferences';
import { localText } from '@/values/localDate';
import { summary } from '@/values/text';
import type { Value } from '@/values/value';
import { Text } from './Text';
import styles from './ValueText.module.css';

/** Longest text that is shown of a value in full, and of one in a cell. */
const WHOLE_CHARS_MAX = 20_000;
const CELL_CHARS_MAX = 120;

export interface ValueTextProps {
  /** Undefined = there is no such field. */
  value: Value | undefined;
  /** All of it, on as many lines as it takes; else one line, cut. */
  isWhole?: boolean;
}

/** A value in the colour of its type. */
export const ValueText = memo(({ value, isWhole = false }: ValueTextProps) => {
  const summarize = useSummary();
  if (!value) return <span className={styles.absent}>–</span>;
  if (value.type === 'date')
    return (
      <span className={styles.date} title={value.text}>
        {summarize(value)}
      </span>
    );
  return (
    <Text className={styles[value.type]} lines={isWhole}>
      {summarize(value, isWhole ? WHOLE_CHARS_MAX : CELL_CHARS_MAX)}
    </Text>
  );
});

/** `summary`, with dates in the reader's time zone. */
export function useSummary(): (value: Value, charsMax?: number) => string {
  const isUtc = useUtc();
  return (value, charsMax) => summary(value, charsMax, (scalar) => localText(scalar, isUtc));
}
