import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Button } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { Checkbox } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import styles from './FacetList.module.css';
import { type Choices, type Count, FACETS, type Facet } from './facets';
import { LEVELS, SOURCES } from './records';

/** Values of a facet that are shown at first. */
const SHOWN = 8;

/** All of `values` in their order: by their counts they would change places under the pointer while records come. */
function inOrder(values: readonly string[], counts: readonly Count[]): Count[] {
  const all = new Map(values.map((value) => [value, { value, count: 0 }]));
  for (const count of counts) all.set(count.value, count);
  return [...all.values()];
}

export interface FacetListProps {
  counts: Record<Facet, Count[]>;
  choices: Choices;
  onChoose: (choices: Partial<Choices>) => void;
  /** Where there is little room they are shown when somebody asks for them. */
  isOpen: boolean;
}

/** What there is of each kind; ticking some leaves the others out. */
export function FacetList({ counts, choices, onChoose, isOpen }: FacetListProps) {
  const { t } = useTranslation('logs');
  const listed = { ...counts, source: inOrder(SOURCES, counts.source), level: inOrder(LEVELS, counts.level) };
  return (
    <section className={classes(styles.facets, isOpen && styles.open)} aria-label={t('filters')}>
      {FACETS.filter((facet) => listed[facet].length).map((facet) => (
        <FacetGroup
          key={facet}
          facet={facet}
          counts={listed[facet]}
          chosen={choices[facet]}
          onChoose={(values) => onChoose({ [facet]: values })}
        />
      ))}
    </section>
  );
}

interface FacetGroupProps {
  facet: Facet;
  counts: readonly Count[];
  chosen: readonly string[];
  onChoose: (values: readonly string[]) => void;
}

function FacetGroup({ facet, counts, chosen, onChoose }: FacetGroupProps) {
  const { t } = useTranslation(['logs', 'ui']);
  const format = useFormat();
  const [isWhole, setWhole] = useState(false);
  const name = useFacetNames();
  const shown = isWhole ? counts : counts.filter(({ value }, at) => at < SHOWN || chosen.includes(value));
  return (
    <fieldset className={styles.facet}>
      <legend>{t(`facets.${facet}`)}</legend>
      {shown.map(({ value, count }) => (
        <div key={value} className={styles.value}>
          <Checkbox
            isSelected={chosen.includes(value)}
            onChange={(isChosen) => onChoose(isChosen ? [...chosen, value] : chosen.filter((other) => other !== value))}
          >
            <span className={styles.name} title={name(facet, value)}>
              <Text>{name(facet, value)}</Text>
            </span>
          </Checkbox>
          <span className={styles.count}>{format.short(count)}</span>
        </div>
      ))}
      {shown.length < counts.length && (
        <Button small kind="quiet" onPress={() => setWhole(true)}>
          {t('ui:showMore', { count: counts.length - shown.length })}
        </Button>
      )}
    </fieldset>
  );
}

/** The words for values that have some; names and codes stand for themselves. */
function useFacetNames(): (facet: Facet, value: string) => string {
  const { t } = useTranslation('logs');
  return (facet, value) => {
    const source = SOURCES.find((one) => facet === 'source' && one === value);
    const level = LEVELS.find((one) => facet === 'level' && one === value);
    if (source) return t(`sources.${source}`);
    return level ? t(`levels.${level}`) : value;
  };
}
