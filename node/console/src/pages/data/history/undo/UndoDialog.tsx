import { useEffect, useMemo, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { queryClient } from '@/api/hooks';
import type { UndoRequest } from '@/api/types';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Progress } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { useSettled } from '@/ui/useSettled';
import { JsonError } from '@/values/json';
import { encodeDocument } from '@/values/value';
import { readFilter } from '../../documents/filter/text';
import { Origin } from '../Origin';
import { type Decisions, NO_DECISIONS, Options } from './Options';
import { Outcome } from './Outcome';
import { Preview, type TriggerChoice } from './Preview';
import type { Subject } from './subject';
import { conflictCount, examined, NO_PARTS, runsTriggers, type Tally, written } from './tally';
import styles from './undo.module.css';
import { usePass } from './usePass';

export interface UndoDialogProps {
  collection: string;
  subject: Subject;
  /** Called whenever the undo has ended or was interrupted, for what does not refresh by itself. */
  onWritten?: () => void;
  onClose: () => void;
}

/** The request of a preview, or what is wrong with the filter. */
function previewOf(base: UndoRequest, { filter: text, ...decisions }: Decisions): UndoRequest | JsonError {
  try {
    const filter = readFilter(text);
    return { ...base, ...decisions, ...(filter.fields.length ? { filter: encodeDocument(filter) } : {}), dryRun: true };
  } catch (error) {
    if (error instanceof JsonError) return error;
    throw error;
  }
}

/** Previews an undo after each decision, and runs exactly the request whose preview is shown. */
export function UndoDialog({ collection, subject, onWritten, onClose }: UndoDialogProps) {
  const { t } = useTranslation(['history', 'common']);
  const { env } = usePlace();
  const [decisions, setDecisions] = useState(NO_DECISIONS);
  const [triggers, setTriggers] = useState<TriggerChoice>();
  const [expected, setExpected] = useState(0);
  const { pass, start, stop } = usePass();
  const wanted = useMemo(
    () => previewOf({ env, collection, ...subject.selection }, decisions),
    [env, collection, subject, decisions],
  );
  const settled = useSettled(wanted);
  useEffect(() => {
    if (!(settled instanceof JsonError)) void start(settled);
  }, [settled, start]);

  const undo = pass && !pass.request.dryRun ? pass : undefined;
  const isWriting = undo?.state === 'running';
  useEffect(() => {
    if (!isWriting) return;
    const keepPage = (event: Event) => event.preventDefault();
    addEventListener('beforeunload', keepPage);
    return () => removeEventListener('beforeunload', keepPage);
  }, [isWriting]);

  const body = useRef<HTMLDivElement>(null);
  const write = async (request: UndoRequest, from?: Tally) => {
    const { state } = await start(request, from);
    for (const method of ['Data/Execute', 'History/ListOperations']) void queryClient.invalidateQueries({ queryKey: [method] });
    // The browser's Back button closes the dialog.
    if (body.current) onWritten?.();
    else notify(t(state === 'done' ? 'result.ended' : 'result.left'), undefined, 'info');
  };

  const preview = pass?.request === wanted ? pass : undefined;
  const ready = preview?.state === 'done' ? preview : undefined;
  const confirm = () => {
    if (!ready) return;
    const { request, tally } = ready;
    setExpected(examined(tally));
    // A trigger that the preview does not run must not run unasked.
    void write({ ...request, dryRun: false, untilMs: tally.untilMs, triggers: (runsTriggers(tally) && triggers) || 'skip' });
  };
  // The preview keeps its height while it is repeated, so that the options stay under the pointer.
  const previewArea = useRef<HTMLElement>(null);
  const [minHeight, setMinHeight] = useState<number>();
  const decide = (changes: Partial<Decisions>) => {
    setMinHeight(previewArea.current?.offsetHeight);
    setDecisions({ ...decisions, ...changes });
  };
  const filterError = wanted instanceof JsonError ? t(wanted.problem, { ns: 'syntax' }) : undefined;

  const whyNot = () => {
    if (!ready) return filterError ?? t('undo.previewFirst');
    if (!written(ready.tally)) return t('undo.nothing');
    return runsTriggers(ready.tally) && !triggers ? t('triggers.chooseFirst') : undefined;
  };
  const actions = () => {
    if (!undo) {
      const count = ready ? written(ready.tally) : 0;
      const loses = decisions.overwrite || Boolean(ready?.tally.removed);
      return (
        <>
          <Button key="confirm" kind={loses ? 'danger' : 'primary'} whyNot={whyNot()} onPress={confirm}>
            {count ? t('undo.action', { count }) : t('common:undo')}
          </Button>
          <Button onPress={onClose}>{t('common:cancel')}</Button>
        </>
      );
    }
    if (isWriting) return <Button onPress={stop}>{t('result.stop')}</Button>;
    const review = () => {
      setTriggers(undefined);
      if (!(wanted instanceof JsonError)) void start(wanted);
    };
    return (
      <>
        {undo.state !== 'done' && (
          <Button kind="primary" onPress={() => void write(undo.request, undo.tally)}>
            {t('result.continue')}
          </Button>
        )}
        <Button onPress={onClose}>{t('common:close')}</Button>
        {undo.state === 'done' && conflictCount(undo.tally) > 0 && <Button onPress={review}>{t('result.review')}</Button>}
      </>
    );
  };

  const count = examined(preview?.tally ?? NO_PARTS);
  return (
    <Dialog
      isOpen
      isSticky={isWriting}
      width="wide"
      title={<Text>{t('undo.title', { collection })}</Text>}
      actions={actions()}
      onClose={onClose}
    >
      <div ref={body} className={styles.report}>
        <About subject={subject} />
        {undo ? (
          <Outcome pass={undo} expected={expected} />
        ) : (
          <div className={styles.columns}>
            <section ref={previewArea} className={styles.report} style={{ minHeight }} aria-label={t('preview.title')}>
              <h3>{t('preview.title')}</h3>
              {subject.documentId && !decisions.filter && <p>{t('preview.wholeOperation')}</p>}
              {subject.selection.origin && <p>{t('preview.oneCollection')}</p>}
              {filterError && <p>{t('preview.filterFirst')}</p>}
              {preview?.state === 'failed' && (
                <ErrorNote error={preview.error} onRetry={() => start(preview.request, preview.tally)} />
              )}
              {!filterError && !ready && preview?.state !== 'failed' && (
                <Progress
                  label={t('preview.progress')}
                  value={count && subject.changes ? count / subject.changes : undefined}
                  detail={t('tally.examined', { count })}
                />
              )}
              {ready && (
                <Preview
                  tally={ready.tally}
                  triggers={triggers}
                  onTriggers={setTriggers}
                  onCounter={(field) => decide({ counters: [...new Set([...decisions.counters, field])] })}
                />
              )}
            </section>
            <Options subject={subject} value={decisions} filterError={filterError} onChange={decide} />
          </div>
        )}
      </div>
    </Dialog>
  );
}

/** Who wrote what is undone, and when. */
function About({ subject: { selection, origin, onBehalf, fromMs, toMs } }: { subject: Subject }) {
  const { t } = useTranslation('history');
  const format = useFormat();
  const [from, to] = [format.dateTime(fromMs), toMs === undefined ? t('period.now') : format.dateTime(toMs)];
  return (
    <p className={styles.about}>
      <Origin origin={origin} onBehalf={onBehalf} />
      <span>{from === to ? from : `${from} – ${to}`}</span>
      {selection.operations?.map((id) => (
        <span key={id}>
          {t('undo.operation')} <Text code>{id}</Text>
        </span>
      ))}
    </p>
  );
}
