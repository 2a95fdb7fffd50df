import type { CompletionSource } from '@codemirror/autocomplete';
import { ArrowDown, ArrowUp, Eye, EyeOff, Trash2 } from 'lucide-react';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { IconButton } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { JsonEditor } from '@/ui/code/CodeEditor';
import { Select } from '@/ui/fields';
import styles from './aggregation.module.css';
import { parserOf, type Stage, TEMPLATES } from './stages';

const LINES_MIN = 3;
const LINES_MAX = 14;

export interface StageCardProps {
  stage: Stage;
  /** Counted from 1. */
  place: number;
  isLast: boolean;
  complete: CompletionSource;
  onChange: (stage: Stage) => void;
  /** -1 = towards the beginning. */
  onMove: (by: -1 | 1) => void;
  onDelete: () => void;
  /** What comes out of it. */
  children: ReactNode;
}

export function StageCard({ stage, place, isLast, complete, onChange, onMove, onDelete, children }: StageCardProps) {
  const { t } = useTranslation(['dataTools', 'common']);
  const { operator, text, isOff } = stage;
  // A link may bring an operator that is not offered.
  const operators = [...new Set([...Object.keys(TEMPLATES), operator])].map((id) => ({ id, label: id }));
  const chooseOperator = (next: string) => {
    const isUntouched = text === TEMPLATES[operator];
    onChange({ ...stage, operator: next, text: isUntouched ? (TEMPLATES[next] ?? text) : text });
  };
  return (
    <section className={classes(styles.stage, isOff && styles.off)} aria-label={t('aggregation.stage', { place })}>
      <div className={styles.stageHead}>
        <span className={styles.place}>{place}</span>
        <Select
          label={t('aggregation.operator', { place })}
          hideLabel
          small
          value={operator}
          options={operators}
          onChange={chooseOperator}
        />
        <span className={styles.tools}>
          <IconButton
            small
            icon={ArrowUp}
            label={t('aggregation.up')}
            whyNot={place > 1 ? undefined : t('aggregation.isFirst')}
            onPress={() => onMove(-1)}
          />
          <IconButton
            small
            icon={ArrowDown}
            label={t('aggregation.down')}
            whyNot={isLast ? t('aggregation.isLast') : undefined}
            onPress={() => onMove(1)}
          />
          <IconButton
            small
            icon={isOff ? EyeOff : Eye}
            label={t('aggregation.isOn')}
            isPressed={!isOff}
            onPress={() => onChange({ ...stage, isOff: !isOff })}
          />
          <IconButton small icon={Trash2} label={t('common:delete')} onPress={onDelete} />
        </span>
      </div>
      <div className={styles.editor}>
        <JsonEditor
          parse={parserOf(operator)}
          label={t('aggregation.operand', { place, operator })}
          lines={Math.min(Math.max(text.split('\n').length, LINES_MIN), LINES_MAX)}
          value={text}
          complete={complete}
          onChange={(next) => onChange({ ...stage, text: next })}
        />
      </div>
      <div className={styles.result}>{isOff ? <p className={styles.waiting}>{t('aggregation.isOffText')}</p> : children}</div>
    </section>
  );
}
