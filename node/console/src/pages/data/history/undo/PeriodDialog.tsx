import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { usePlace } from '@/app/place';
import { useUtc } from '@/app/preferences';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { fromField } from '../../../access/audit/moment';
import { OriginFields } from '../Origin';
import { Reach } from '../Reach';
import { LIMIT_MAX, SEARCH_MS } from '../search';
import type { Subject } from './subject';
import { FIELDS_MAX } from './tally';

/** The fields have whole seconds, and a period includes all of its last one. */
const REST_OF_SECOND_MS = 999;

export interface PeriodDialogProps {
  collection: string;
  /** The origin that is chosen at first. */
  origin: string;
  known: readonly string[];
  reachMs: number;
  onChosen: (subject: Subject) => void;
  onClose: () => void;
}

/** Asks for an origin and a period to undo, such as a bad version of a function. */
export function PeriodDialog({ collection, origin: first, known, reachMs, onChosen, onClose }: PeriodDialogProps) {
  const { t } = useTranslation('history');
  const { env } = usePlace();
  const format = useFormat();
  const isUtc = useUtc();
  const [origin, setOrigin] = useState(first);
  const [since, setSince] = useState('');
  const [until, setUntil] = useState('');
  const [fromMs, toMs] = [fromField(since, isUtc), until ? fromField(until, isUtc) : undefined];

  const isTooEarly = fromMs !== undefined && fromMs + REST_OF_SECOND_MS < reachMs;
  const sinceError = isTooEarly ? t('period.tooEarly', { time: format.dateTime(reachMs) }) : undefined;
  const untilError = fromMs !== undefined && toMs !== undefined && toMs < fromMs ? t('period.order') : undefined;
  const choose = async () => {
    if (fromMs === undefined) return;
    const selection = { origin, sinceMs: Math.max(fromMs, reachMs), untilMs: toMs === undefined ? 0 : toMs + REST_OF_SECOND_MS };
    const request = { env, collection, ...selection, limit: LIMIT_MAX };
    const { operations } = await call('History/ListOperations', request, { timeoutMs: SEARCH_MS });
    if (!operations.length) throw new Error(t('period.nothing'));
    const fields = [...new Set(operations.flatMap((one) => one.fields))].slice(0, FIELDS_MAX);
    onChosen({ selection, origin, onBehalf: '', fromMs, toMs, fields });
  };

  return (
    <FormDialog
      title={t('period.title')}
      action={t('period.action')}
      hasChanges={false}
      whyNot={origin && fromMs !== undefined ? (sinceError ?? untilError) : t('period.incomplete')}
      onSubmit={choose}
      onClose={onClose}
    >
      <p>{t('period.text')}</p>
      <OriginFields none={t('period.chooseOrigin')} known={known} value={origin} onChange={setOrigin} />
      <TextField label={t('period.since')} type="datetime-local" step={1} error={sinceError} value={since} onChange={setSince} />
      <TextField
        label={t('period.until')}
        type="datetime-local"
        step={1}
        hint={t('period.untilHint')}
        error={untilError}
        value={until}
        onChange={setUntil}
      />
      <Reach ms={reachMs} />
    </FormDialog>
  );
}
