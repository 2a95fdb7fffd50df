import type { CompletionSource } from '@codemirror/autocomplete';
import { useTranslation } from 'react-i18next';
import { CodeEditor } from '@/ui/code/CodeEditor';
import { useErrorText } from '@/ui/errorText';
import { Select } from '@/ui/fields';
import { Text } from '@/ui/Text';
import { type Rule, type RuleName, wrongOperator } from './access';
import styles from './rules.module.css';

type Kind = 'everybody' | 'nobody' | 'condition' | 'asWrite';

const isPartOfWrite = (name: RuleName) => name !== 'read' && name !== 'write';

function kindOf(name: RuleName, rule: Rule): Kind {
  if (typeof rule === 'string') return 'condition';
  if (rule === undefined && isPartOfWrite(name)) return 'asWrite';
  return rule ? 'everybody' : 'nobody';
}

export interface RuleFieldProps {
  name: RuleName;
  rule: Rule;
  onChange: (rule: Rule) => void;
  complete: CompletionSource;
  isReadOnly: boolean;
  onSave: () => void;
  /** The error with which the server has refused it. */
  refusal: Error | undefined;
}

/** Who may do one thing. */
export function RuleField({ name, rule, onChange, complete, isReadOnly, onSave, refusal }: RuleFieldProps) {
  const { t } = useTranslation('dataTools');
  const errorText = useErrorText();
  const wrong = wrongOperator(rule);
  const mistake = wrong ? t('rules.wrongOperator', wrong) : refusal && errorText(refusal);
  const kinds: Kind[] = [...(isPartOfWrite(name) ? (['asWrite'] as const) : []), 'everybody', 'nobody', 'condition'];
  const change = (kind: Kind) => {
    const next = { everybody: true, nobody: false, asWrite: undefined, condition: 'doc._openid == auth.openid' }[kind];
    onChange(next);
  };
  return (
    <div className={styles.rule}>
      <Select
        label={t(`rules.names.${name}`)}
        value={kindOf(name, rule)}
        options={kinds.map((id) => ({ id, label: t(`rules.kinds.${id}`) }))}
        isDisabled={isReadOnly}
        onChange={change}
      />
      {typeof rule === 'string' && (
        <div className={styles.expression}>
          <CodeEditor
            label={t('rules.expression', { name })}
            language="javascript"
            lines={3}
            value={rule}
            complete={complete}
            isReadOnly={isReadOnly}
            onChange={onChange}
            onSave={onSave}
          />
          {mistake && (
            <p className={styles.mistake} role="alert">
              <Text>{mistake}</Text>
            </p>
          )}
        </div>
      )}
    </div>
  );
}
