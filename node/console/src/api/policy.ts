// The policy of an environment: `node/common/base/src/policy.rs`.
import { call, type Request } from './call';
import { ifUnchanged, useConditionalCall } from './conditional';
import { ApiError, isError } from './error';
import { useCall, useChange } from './hooks';
import type { Method } from './transport';
import type { Policy } from './types';

export const PRESETS = ['production', 'open'] as const;
export type Preset = (typeof PRESETS)[number];

export type PolicyChange = Omit<Request<'Policies/UpdatePolicy'>, 'env'>;

export const usePolicy = (env: string) => useCall('Policies/GetPolicy', { env });

/** Sending a change twice has the same result as sending it once. */
export const updatePolicy = (env: string, change: PolicyChange): Promise<Policy> =>
  call('Policies/UpdatePolicy', { env, ...change }, { repeatable: true });

const REFRESHES: Method[] = ['Policies/GetPolicy', 'Doctor/Diagnose', 'Audit/ReadAudit'];

/** How often a change of one setting is tried while others change the rest of the policy. */
const ROUNDS_MAX = 3;

/** Changes one setting if it has one of the `expected` values; `undefined` stands for a setting that is not listed. */
export async function changeSetting(
  env: string,
  name: string,
  expected: (string | undefined)[],
  change: PolicyChange,
): Promise<Policy> {
  for (let round = 1; ; round += 1) {
    const policy = await call('Policies/GetPolicy', { env });
    if (!expected.includes(policy.settings.find((one) => one.name === name)?.value)) {
      throw new ApiError({ code: 'aborted', reason: 'REVISION_CHANGED', message: `setting ${name} has changed` });
    }
    try {
      return await call('Policies/UpdatePolicy', { env, ...change }, { repeatable: true, condition: ifUnchanged(policy) });
    } catch (error) {
      if (round === ROUNDS_MAX || !isError(error, 'REVISION_CHANGED')) throw error;
    }
  }
}

/** Changes a setting that is shown as `value` at once, as a switch does, and refreshes what depends on it. */
export function useSettingChange(env: string, name: string, value: string) {
  return useChange(
    (change: PolicyChange) => changeSetting(env, name, [value, ...(change.set ?? []).map((one) => one.value)], change),
    {
      refreshes: REFRESHES,
    },
  );
}

/** The same for a dialog, which shows errors itself. It saves only if the policy is as it was when the dialog opened. */
export function usePolicyForm(env: string) {
  const send = useConditionalCall('Policies/GetPolicy', { env });
  return useChange((change: PolicyChange) => send('Policies/UpdatePolicy', { env, ...change }, { repeatable: true }), {
    refreshes: REFRESHES,
    quiet: true,
  });
}

/** Whether a switch of the policy is on; undefined until that is known. */
export function useIsEnabled(env: string, name: string): boolean | undefined {
  const setting = usePolicy(env).data?.settings.find((one) => one.name === name);
  return setting && setting.value === 'true';
}
