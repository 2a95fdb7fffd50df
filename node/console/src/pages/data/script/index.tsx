import { Play } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { Triggers } from '@/api/transport';
import type { RunScriptResponse } from '@/api/types';
import { useAccess } from '@/app/access';
import { Page } from '@/app/Page';
import { useShortcut } from '@/app/shortcuts';
import { UserPicker } from '@/pages/users/UserPicker';
import { Button } from '@/ui/Button';
import { CodeEditor } from '@/ui/code/CodeEditor';
import { Dialog } from '@/ui/Dialog';
import { ErrorNote } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { useCollections } from '../collections/useCollections';
import { TriggerChoice } from '../documents/TriggerChoice';
import { ScriptResult } from './ScriptResult';
import styles from './script.module.css';

const CHANGES = ['add', 'update', 'set', 'remove'] as const;

interface Script {
  env: string;
  script: string;
  user: string;
}

interface Change extends Script {
  collection: string;
  triggers: Triggers | undefined;
}

async function apply({ collection, ...request }: Change): Promise<RunScriptResponse> {
  // It fails where the cluster cannot skip them.
  if (request.triggers === 'skip')
    await call('Bulk/CheckTriggers', { env: request.env, collection, updates: true, triggers: 'skip' });
  return call('Trials/RunScript', request);
}

/** The last script of each environment, which survives a visit to its trace or to the rules. */
const drafts = new Map<string, Partial<Script>>();

/** Runs one `db.collection(...)` statement. A change is counted first, and runs only when it is confirmed. */
export default function ScriptPage({ env }: { env: string }) {
  const { t } = useTranslation(['script', 'data']);
  const { whyNot } = useAccess();
  const example = useCollections().collections?.[0]?.name ?? 'todos';
  const [draft, setDraft] = useState(drafts.get(env) ?? {});
  const { script = `db.collection(${JSON.stringify(example)}).limit(10).get()`, user = '' } = draft;
  const edit = (changes: Partial<Script>) => {
    drafts.set(env, { ...drafts.get(env), ...changes });
    setDraft((before) => ({ ...before, ...changes }));
  };

  const dryRun = useChange((request: Script) => call('Trials/RunScript', { ...request, dryRun: true }), { quiet: true });
  const change = useChange(apply, { refreshes: ['Data/Execute'], quiet: true });
  const isPending = dryRun.isPending || change.isPending;
  const counted = dryRun.data?.isChange && !dryRun.data.code ? dryRun.data : undefined;
  const refusal = whyNot('data.read') ?? (script.trim() ? undefined : t('scriptFirst'));
  const start = () => {
    if (refusal || isPending || counted) return;
    change.reset();
    dryRun.mutate({ env, script, user: user.trim() });
  };
  useShortcut('Mod+Enter', t('run'), start);

  const error = change.error ?? dryRun.error;
  const result = change.data ?? (counted ? undefined : dryRun.data);
  return (
    <Page title={t('title')} trail={[{ label: t('data:title'), to: ['data'] }]}>
      <p className={styles.hint}>{t('lead')}</p>
      <CodeEditor
        label={t('title')}
        language="javascript"
        lines={8}
        value={script}
        onChange={(text) => text !== script && edit({ script: text })}
        onRun={start}
      />
      <div className={styles.controls}>
        <UserPicker env={env} value={user} onChange={(next) => edit({ user: next })} />
        <Button kind="primary" icon={Play} isPending={isPending} whyNot={refusal} onPress={start}>
          {t('run')}
        </Button>
      </div>
      <p className={styles.hint}>{t(user.trim() ? 'userIdentity' : 'adminIdentity')}</p>
      {error && <ErrorNote error={error} />}
      {result && <ScriptResult result={result} />}
      {counted && dryRun.variables && (
        <Confirm
          counted={counted}
          user={dryRun.variables.user}
          onCancel={dryRun.reset}
          onConfirm={(triggers) => {
            // The text that was counted, which the editor may no longer have.
            if (dryRun.variables) change.mutate({ ...dryRun.variables, collection: counted.collection, triggers });
            dryRun.reset();
          }}
        />
      )}
    </Page>
  );
}

interface ConfirmProps {
  counted: RunScriptResponse;
  user: string;
  onConfirm: (triggers: Triggers | undefined) => void;
  onCancel: () => void;
}

function Confirm({ counted: { action, collection, matched, triggers = [] }, user, onConfirm, onCancel }: ConfirmProps) {
  const { t } = useTranslation(['script', 'common', 'data']);
  const [choice, setChoice] = useState<Triggers>();
  const { whyNot } = useAccess();
  const kind = CHANGES.find((one) => one === action) ?? 'update';
  return (
    <Dialog
      isOpen
      isAlert
      title={t('confirm')}
      onClose={onCancel}
      actions={
        <>
          <Button
            kind={kind === 'add' ? 'primary' : 'danger'}
            whyNot={whyNot('data.write') ?? (triggers.length && !choice ? t('data:triggers.chooseFirst') : undefined)}
            onPress={() => onConfirm(choice)}
          >
            {t('apply')}
          </Button>
          <Button onPress={onCancel}>{t('common:cancel')}</Button>
        </>
      }
    >
      <p>
        <Text>{t(`will.${kind}`, { count: matched, collection })}</Text>
      </p>
      {user && (
        <p>
          <Text>{t('rulesApply', { user })}</Text>
        </p>
      )}
      <TriggerChoice triggers={triggers} value={choice} onChange={setChoice} />
    </Dialog>
  );
}
