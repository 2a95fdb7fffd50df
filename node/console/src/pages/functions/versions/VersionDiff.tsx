import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { asShown } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import type { FunctionVersion, SourceFile } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Toolbar } from '@/app/Page';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { Select } from '@/ui/fields';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { bytesOf, compare } from '../code/compare';
import { FilesDiff } from '../code/FilesDiff';
import { partText } from '../config/parts';
import { AFTER_DEPLOY, useSource } from '../deploy';
import { KeptVariables } from './KeptVariables';

/** How long nodes may take to have an earlier version ready. */
const ROLLBACK_MS = 120_000;

export interface VersionDiffProps {
  env: string;
  name: string;
  /** Number of the live version. */
  live: number;
  versions: readonly FunctionVersion[];
  from: number;
  to: number;
  onChoose: (chosen: { from?: number; to?: number }) => void;
  onClose: () => void;
}

/** What differs between two versions, settings included; and the way back to one of them. */
export function VersionDiff({ env, name, live, versions, from, to, onChoose, onClose }: VersionDiffProps) {
  const { t } = useTranslation(['functions', 'common']);
  const { can, whyNot } = useAccess();
  const seesCode = can('data.read');
  const [before, after] = [useSource(env, name, seesCode ? from : undefined), useSource(env, name, seesCode ? to : undefined)];
  const error = before.error ?? after.error;
  const isKnown = !seesCode || (before.data && after.data);

  const rollback = useChange(
    // Once more it does the same.
    async (step: { number: number; instead: number }) => {
      const condition = asShown('Functions/Describe', { env, name });
      await call(
        'Functions/Rollback',
        { env, name, number: step.number },
        { condition, repeatable: true, timeoutMs: ROLLBACK_MS },
      );
      return step;
    },
    {
      refreshes: AFTER_DEPLOY,
      onDone: ({ number, instead }) => {
        notify(t('live', { number }), { label: t('common:undo'), onPress: () => makeLive(instead, number) });
        onClose();
      },
    },
  );

  function makeLive(number: number, instead: number): void {
    rollback.mutate({ number, instead });
  }

  // The settings stand among the files, in a file of their own.
  const all = (number: number, files: readonly SourceFile[] = []) => {
    const text = partText(versions.find((one) => one.number === number)?.config);
    return [...files, { path: t('versions.settings'), text, bytes: bytesOf(text) }];
  };
  const options = versions.map(({ number }) => ({ id: String(number), label: t('version', { number }) }));
  return (
    <Dialog
      isOpen
      width="wide"
      title={t('versions.differences')}
      onClose={onClose}
      actions={
        to !== live && (
          <Button
            kind="primary"
            isPending={rollback.isPending}
            whyNot={whyNot('function.change')}
            onPress={() => makeLive(to, live)}
          >
            {t('versions.makeLive', { number: to })}
          </Button>
        )
      }
    >
      <Toolbar>
        <Select
          small
          hideLabel
          label={t('versions.from')}
          value={String(from)}
          onChange={(number) => onChoose({ from: Number(number) })}
          options={options}
        />
        <span aria-hidden="true">→</span>
        <Select
          small
          hideLabel
          label={t('versions.to')}
          value={String(to)}
          onChange={(number) => onChoose({ to: Number(number) })}
          options={options}
        />
      </Toolbar>
      {to !== live && <KeptVariables env={env} name={name} number={to} />}
      {!seesCode && <Note>{whyNot('data.read')}</Note>}
      {error ? (
        <ErrorNote error={error} />
      ) : isKnown ? (
        <FilesDiff
          differences={compare(all(from, before.data?.files), all(to, after.data?.files))}
          names={[t('version', { number: from }), t('version', { number: to })]}
        />
      ) : (
        <Skeleton />
      )}
    </Dialog>
  );
}
