// The settings in a function's `config.json`, as `yunbase fn deploy` reads them.
import { call } from '@/api/call';
import type { ChangeTriggerInput, FunctionConfigInput, SourceFile, TimerTriggerInput } from '@/api/types';
import { isObject } from '@/values/json';
import { AUTH_PREFIX } from '../triggers/httpPath';
import { UploadError } from './limits';

type Members = Record<string, unknown>;

const NUMBERS = { timeout: 'timeoutS', memorySize: 'memoryMib', concurrency: 'concurrency' } as const;
/** Members that are not part of a version, so saving one cannot apply them. */
const ELSEWHERE = ['envVariables', 'callers', 'aclRule'] as const;
/** A string, which stays, or a comment. */
const COMMENT = /("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[\s\S]*?\*\//g;
const TRAILING_COMMA = /("(?:[^"\\]|\\.)*")|,(?=\s*[\]}])/g;

const textIn = (files: readonly SourceFile[]) => files.find(({ path }) => path === 'config.json')?.text ?? '';

/**
 * The settings that `config.json` changes between two sets of files; undefined without any. The others may have been set in the
 * console or by a project's files, so they stay.
 */
export function configIn(files: readonly SourceFile[], before: readonly SourceFile[] = []): FunctionConfigInput | undefined {
  if (textIn(files) === textIn(before)) return undefined;
  const written = membersIn(textIn(files));
  if (!written) throw new UploadError('config');
  const earlier = membersIn(textIn(before)) ?? {};
  const isChanged = (member: string) => textOf(written[member]) !== textOf(earlier[member]);
  for (const member of ELSEWHERE) {
    // A deploy by the CLI also keeps the setting of a member that is absent, or an empty object.
    if (isChanged(member) && !['', '{}'].includes(textOf(written[member]))) throw new UploadError(member);
  }
  if (typeIn(written) !== typeIn(earlier)) throw new UploadError('type');
  const config = isChanged('triggers') || isChanged('path') ? triggersIn(written) : {};
  for (const [member, setting] of Object.entries(NUMBERS)) {
    if (isChanged(member)) config[setting] = countOf(textOf(written[member]), 'config');
  }
  if (isChanged('handler')) config.handler = textOf(written.handler);
  if (isChanged('repeatable')) config.repeatable = textOf(written.repeatable) === 'true';
  if (isChanged('allowedHosts')) config.allowedHosts = listOf(written.allowedHosts).map(textOf);
  return Object.keys(config).length ? config : undefined;
}

/** The settings for the next version of a function that exists; undefined if they stay. */
export async function nextConfig(
  env: string,
  name: string,
  files: readonly SourceFile[],
  before: readonly SourceFile[],
): Promise<FunctionConfigInput | undefined> {
  const changed = configIn(files, before);
  return changed && { ...(await call('Functions/Describe', { env, name })).function?.version?.config, ...changed };
}

const typeIn = (members: Members) => textOf(members.type).toLowerCase() || 'event';

function triggersIn(written: Members): FunctionConfigInput {
  const timers: TimerTriggerInput[] = [];
  const changes: ChangeTriggerInput[] = [];
  const httpPaths: string[] = [];
  for (const [index, trigger] of listOf(written.triggers).entries()) {
    if (!isObject(trigger)) continue;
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
        ...(text('retries') ? { retries: countOf(text('retries'), 'retries') } : {}),
      });
    } else if (type === 'http') httpPaths.push((text('auth') === 'true' ? AUTH_PREFIX : '') + text('path'));
  }
  const path = textOf(written.path);
  if (path && !httpPaths.includes(path)) httpPaths.push(path);
  return { timers, changes, httpPaths };
}

function countOf(text: string, problem: 'retries' | 'config'): number {
  const count = Number(text);
  if (!Number.isInteger(count) || count < 0) throw new UploadError(problem);
  return count;
}

function listOf(value: unknown): unknown[] {
  if (!Array.isArray(value ?? [])) throw new UploadError('config');
  return (value ?? []) as unknown[];
}

/** Undefined for invalid text. The WeChat developer tools allow comments and trailing commas. */
function membersIn(text: string): Members | undefined {
  try {
    const json: unknown = JSON.parse(text.replace(COMMENT, '$1').replace(TRAILING_COMMA, '$1').trim() || '{}');
    return isObject(json) ? json : undefined;
  } catch {
    return undefined;
  }
}

const textOf = (value: unknown) =>
  typeof value === 'string' ? value : value === undefined || value === null ? '' : JSON.stringify(value);
