import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { ifUnchanged } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import type { CallOptions, Condition } from '@/api/transport';
import type { ConfigureFunctionRequest } from '@/api/types';
import { notify, notifyError } from '@/app/notify';
import { ChangedMeanwhile } from '../config/parts';
import { useConflicts } from '../config/useConflicts';
import { AFTER_DEPLOY } from '../deploy';

export interface VariableChanges {
  /** Sets a variable that was shown as `before`, for forms. */
  save: (variable: string, before: string | undefined, after: string) => Promise<void>;
  /** Removes a variable at once, and offers to bring it back. */
  remove: (variable: string, before: string) => void;
  saveSecret: (secret: string, value: string, condition: Condition | undefined) => Promise<unknown>;
  removeSecret: (secret: string, condition: Condition | undefined) => Promise<unknown>;
  /** To be rendered. */
  conflict: ReactNode;
}

/** Changes variables and secrets of a function one by one; the others stay as they are, and so does the code. */
export function useVariables(env: string, name: string, onSettled: () => void): VariableChanges {
  const { t } = useTranslation(['functions', 'common']);
  const { attempt, conflict } = useConflicts(onSettled);
  const { mutateAsync: configure } = useChange(
    ({ condition, ...settings }: Omit<ConfigureFunctionRequest, 'env' | 'name'> & Pick<CallOptions, 'condition'>) =>
      // Once more it does the same.
      call('Functions/Configure', { env, name, ...settings }, { repeatable: true, condition }),
    { refreshes: AFTER_DEPLOY, quiet: true },
  );
  const change = (variable: string, before: string | undefined, after: string | undefined) =>
    attempt(async (force) => {
      const described = await call('Functions/Describe', { env, name });
      const now = new Map(Object.entries(described.function?.variables ?? {})).get(variable);
      if (!force && now !== before && now !== after) throw new ChangedMeanwhile(now);
      const settings = after === undefined ? { removed: [variable] } : { variables: { [variable]: after } };
      await configure({ ...settings, condition: ifUnchanged(described) });
    }, after);
  return {
    save: async (variable, before, after) => {
      if (!(await change(variable, before, after))) throw new Error(t('conflict.other'));
    },
    remove: (variable, before) => {
      const undo = () => void change(variable, undefined, before).catch(notifyError);
      change(variable, before, undefined).then(
        (isDone) => isDone && notify(t('triggers.removed', { name: variable }), { label: t('common:undo'), onPress: undo }),
        notifyError,
      );
    },
    saveSecret: (secret, value, condition) => configure({ secrets: { [secret]: value }, condition }),
    removeSecret: (secret, condition) => configure({ removed: [secret], condition }),
    conflict,
  };
}
