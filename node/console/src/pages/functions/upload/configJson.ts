// `config.json` of a function, where the tools for Mini Programs keep what calls it.
import type { ChangeTriggerInput, FunctionConfigInput, SourceFile, TimerTriggerInput } from '@/api/types';
import { parseJson } from '@/values/json';
import { AUTH_PREFIX } from '../triggers/httpPath';
import { UploadError } from './limits';

/** More triggers than the cluster takes of all kinds together. */
const TRIGGERS_MAX = 50;

/** The triggers and `repeatable` in the `config.json` of a new function, as `yunbase fn deploy` reads them; undefined without any. */
export function configIn(files: readonly SourceFile[]): FunctionConfigInput | undefined {
  const timers: TimerTriggerInput[] = [];
  const changes: ChangeTriggerInput[] = [];
  const httpPaths: string[] = [];
  const written = membersIn(files);
  for (const [index, trigger] of triggersOf(written.triggers).entries()) {
    const text = (member: string) => textOf(trigger[member]);
    const type = text('type') || 'timer';
    const name = text('name') || `${type}${index + 1}`;
    if (type === 'timer') {
      const rest = { timeZone: text('timeZone'), missed: text('missed'), message: text('message') };
      timers.push({ name, cron: text('config'), ...rest });
    } else if (type === 'change') {
      const kinds = Array.isArray(trigger.kinds) ? trigger.kinds.map(textOf) : [];
      changes.push({
        name,
        collection: text('collection'),
        kinds,
        filter: text('filter'),
        ...(text('retries') ? { retries: retriesOf(text('retries')) } : {}),
      });
    } else if (type === 'http') httpPaths.push((text('auth') === 'true' ? AUTH_PREFIX : '') + text('path'));
  }
  if (textOf(written.repeatable) === 'true') return { timers, changes, httpPaths, repeatable: true };
  return timers.length || changes.length || httpPaths.length ? { timers, changes, httpPaths } : undefined;
}

function retriesOf(text: string): number {
  const retries = Number(text);
  if (!Number.isInteger(retries) || retries < 0) throw new UploadError('retries');
  return retries;
}

function membersIn(files: readonly SourceFile[]): Record<string, unknown> {
  try {
    return { ...(parseJson(files.find(({ path }) => path === 'config.json')?.text ?? '{}') as object) };
  } catch {
    // Whatever else is in it is the function's own business.
    return {};
  }
}

function triggersOf(triggers: unknown): Record<string, unknown>[] {
  const all = Array.isArray(triggers) ? triggers.slice(0, TRIGGERS_MAX) : [];
  return all.filter((trigger): trigger is Record<string, unknown> => trigger !== null && typeof trigger === 'object');
}

const textOf = (value: unknown) =>
  typeof value === 'string' ? value : value === undefined || value === null ? '' : JSON.stringify(value);
