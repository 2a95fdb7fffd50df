import { useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { StatusResponse } from '@/api/types';
import { Button } from '@/ui/Button';
import { CodeBlock } from '@/ui/Copy';
import { Dialog } from '@/ui/Dialog';
import { Select, TextField } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { ErrorNote, Note } from '@/ui/notes';
import { Progress } from '@/ui/Progress';
import styles from './cluster.module.css';
import { isLoopback, joinCommand } from './joinCommand';
import { VerdictLine } from './VerdictLine';
import { judgeAddition } from './verdicts';

/** The command holds a secret, so it does not stay on a screen that somebody has left. */
const SHOWN_MS = 5 * 60_000;
/** Its tokens carry the master key, so only a user of the server can create them. */
const GROW_COMMAND = 'yunbase setup --grow';
const LIFETIMES_S = { hour: 3600, day: 24 * 3600, week: 7 * 24 * 3600 };
type Lifetime = keyof typeof LIFETIMES_S;

/** Makes the command with which another machine joins, and waits with whoever runs it until the node is there. */
export function AddNode({ status, onClose }: { status: StatusResponse; onClose: () => void }) {
  const { t } = useTranslation('cluster');
  const format = useFormat();
  const [lifetime, setLifetime] = useState<Lifetime>('hour');
  const [host, setHost] = useState('');
  const [zone, setZone] = useState('');
  const [before] = useState(() => new Set(status.nodes.map(({ id }) => id)));
  const ask = useChange(() => call('JoinTokens/CreateJoinToken', { lifetimeS: LIFETIMES_S[lifetime] }), {
    refreshes: ['JoinTokens/ListJoinTokens'],
    quiet: true,
  });
  const { data, reset } = ask;
  const token = data?.token;
  // Nodes of one machine, as `yunbase dev` has them, cannot be reached by others.
  const isLocal = status.nodes.every(({ peerAddress }) => isLoopback(peerAddress)) && host.trim() && !isLoopback(host.trim());
  const joined = status.nodes.find(({ id, reachable }) => reachable && !before.has(id));

  useEffect(() => {
    if (!token) return;
    const timer = setTimeout(reset, SHOWN_MS);
    return () => clearTimeout(timer);
  }, [token, reset]);

  return (
    <Dialog
      isOpen
      width="medium"
      title={t('add.title')}
      onClose={onClose}
      actions={
        joined ? (
          <Button kind="primary" onPress={onClose}>
            {t('add.done')}
          </Button>
        ) : (
          !token && (
            <Button
              kind="primary"
              isPending={ask.isPending}
              whyNot={host.trim() ? undefined : t('add.hostFirst')}
              onPress={() => ask.mutate()}
            >
              {t('add.make')}
            </Button>
          )
        )
      }
    >
      <div className={styles.form}>
        <VerdictLine verdict={judgeAddition(status)} />
        {!token && !joined && (
          <>
            <p>{t('add.grow')}</p>
            <CodeBlock label={t('add.copy')}>{GROW_COMMAND}</CodeBlock>
            <p>{t('add.manual')}</p>
          </>
        )}
        <div className={styles.fields}>
          <TextField label={t('add.host')} hint={t('add.hostHint')} code autoFocus value={host} onChange={setHost} />
          <TextField label={t('add.zone')} hint={t('add.zoneHint')} code value={zone} onChange={setZone} />
          <Select
            label={t('add.lifetime')}
            isDisabled={Boolean(token)}
            options={(Object.keys(LIFETIMES_S) as Lifetime[]).map((id) => ({ id, label: t(`add.lifetimes.${id}`) }))}
            value={lifetime}
            onChange={setLifetime}
          />
        </div>
        {isLocal && <Note tone="warn">{t('add.local')}</Note>}
        {ask.error && <ErrorNote error={ask.error} />}
        {token && !joined && (
          <>
            <p>{t('add.run')}</p>
            <CodeBlock label={t('add.copy')}>
              {joinCommand({ token, host: host.trim(), zone: zone.trim() }, status.nodes)}
            </CodeBlock>
            <Note tone="warn">{t('add.secret', { time: format.dateTime(data.info?.expiresAtMs ?? 0) })}</Note>
            <Progress label={t('add.waiting')} />
          </>
        )}
        {joined && <Note>{t('add.joined', { node: joined.id })}</Note>}
      </div>
    </Dialog>
  );
}
