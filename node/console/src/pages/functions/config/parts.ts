// Parts of a function's settings that are changed one by one, so that two people who change different ones are in nobody's way.
import { call } from '@/api/call';
import { isError } from '@/api/error';
import type { DeployFunctionsResponse, FunctionConfig } from '@/api/types';
import { CONFLICT, deploySource } from '../deploy';

/** How a part is found in the settings, and put there. Undefined = there is none. */
export interface Part<T> {
  of: (config: FunctionConfig) => T | undefined;
  put: (config: FunctionConfig, value: T | undefined) => FunctionConfig;
}

type Triggers = 'timers' | 'changes';

/** The trigger of this name. */
export function triggerPart<K extends Triggers>(list: K, name: string): Part<FunctionConfig[K][number]> {
  type Trigger = FunctionConfig[K][number];
  return {
    of: (config) => config[list].find((one) => one.name === name),
    put: (config, value) => {
      const triggers: Trigger[] = [...config[list]];
      const at = triggers.findIndex((one) => one.name === name);
      triggers.splice(at < 0 ? triggers.length : at, at < 0 ? 0 : 1, ...(value ? [value] : []));
      return { ...config, [list]: triggers };
    },
  };
}

/** One of the paths that call the function. */
export const pathPart = (path: string): Part<string> => ({
  of: ({ httpPaths }) => httpPaths.find((one) => one === path),
  put: (config, value) => {
    const others = config.httpPaths.filter((one) => one !== path);
    return { ...config, httpPaths: value === undefined ? others : [...others, value] };
  },
});

export type Limits = Pick<FunctionConfig, 'handler' | 'timeoutS' | 'memoryMib' | 'concurrency' | 'allowedHosts' | 'repeatable'>;

/** What a call may use, and where it begins. */
export const limitsPart: Part<Limits> = {
  of: ({ handler, timeoutS, memoryMib, concurrency, allowedHosts, repeatable }) => ({
    handler,
    timeoutS,
    memoryMib,
    concurrency,
    allowedHosts,
    repeatable,
  }),
  put: (config, value) => ({ ...config, ...value }),
};

/** Next runs are told with a timer and are no part of it. */
const withoutNext = (key: string, value: unknown) => (key === 'nextMs' ? undefined : value);

/** A part as text, to be compared by people and by the page. */
export const partText = (part: unknown): string => JSON.stringify(part ?? null, withoutNext, 2);

/** Somebody else has changed the same part since it was shown. */
export class ChangedMeanwhile extends Error {
  override readonly name = 'ChangedMeanwhile';

  constructor(readonly theirs: unknown) {
    super('changed meanwhile');
  }
}

export interface PartChange<T> {
  env: string;
  name: string;
  part: Part<T>;
  /** As it was shown. */
  before: T | undefined;
  after: T | undefined;
  /** Whatever it is by now. */
  force?: boolean;
}

/** Others may deploy in between; each time the part is looked at again. */
const ATTEMPTS_MAX = 5;

/**
 * Makes a version with the same code and another part of its settings. Answers nothing when it is so already. Throws
 * `ChangedMeanwhile` when the part is not as it was shown.
 */
export async function changePart<T>(change: PartChange<T>): Promise<DeployFunctionsResponse | undefined> {
  const { env, name, part, before, after, force = false } = change;
  for (let attempt = 1; ; attempt += 1) {
    const { version } = (await call('Functions/Describe', { env, name })).function ?? {};
    if (!version?.config) return undefined;
    const now = part.of(version.config);
    if (partText(now) === partText(after)) return undefined;
    if (!force && partText(now) !== partText(before)) throw new ChangedMeanwhile(now);
    try {
      return await deploySource({ env, name, config: part.put(version.config, after), base: version.number });
    } catch (error) {
      if (!isError(error, CONFLICT) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
