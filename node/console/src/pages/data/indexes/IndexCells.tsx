// What stands in the table of indexes.
import { ArrowDown, ArrowUp, MapPin, Search } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { Badge } from '@/ui/Badge';
import { classes } from '@/ui/classes';
import { useFormat } from '@/ui/format';
import { Progress } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { isTextPath, type NeededField, withoutText } from '@/values/indexFields';
import { summary } from '@/values/text';
import { BuildError } from './BuildError';
import { coveredBy, type IndexInfo, isAutomatic, isUnused } from './describe';
import { inUnits } from './draft';
import styles from './indexes.module.css';

/** The fields, each with the way it goes. */
export function FieldList({ fields }: { fields: readonly NeededField[] }) {
  const { t } = useTranslation('dataTools');
  return (
    <span className={styles.fields}>
      {fields.map(({ path, descending, geo }) => {
        const [Icon, order] = geo
          ? ([MapPin, 'geo'] as const)
          : isTextPath(path)
            ? ([Search, 'text'] as const)
            : descending
              ? ([ArrowDown, 'descending'] as const)
              : ([ArrowUp, 'ascending'] as const);
        return (
          <span key={path} className={styles.field}>
            <Text code>{withoutText(path)}</Text>
            <Icon role="img" aria-label={t(`indexes.orders.${order}`)} />
          </span>
        );
      })}
    </span>
  );
}

/** What it is called, and below that its fields: the name need not tell them. */
export function NameCell({ index: { name, fields, cause } }: { index: IndexInfo }) {
  const { t } = useTranslation('dataTools');
  return (
    <div className={styles.name}>
      <Text code>{name}</Text>
      <FieldList fields={fields} />
      {cause !== undefined && (
        <span className={styles.partial}>
          {t('indexes.cause')} <Text code>{cause}</Text>
        </span>
      )}
    </div>
  );
}

export function OptionBadges({ index }: { index: IndexInfo }) {
  const { t } = useTranslation('dataTools');
  const { number } = useFormat();
  const life = index.expireAfterSeconds === undefined ? undefined : inUnits(index.expireAfterSeconds);
  return (
    <span className={styles.badges}>
      {isAutomatic(index) && <Badge>{t('indexes.automatic')}</Badge>}
      {index.isUnique && <Badge>{t('indexes.unique')}</Badge>}
      {index.isSparse && <Badge>{t('indexes.sparse')}</Badge>}
      {life && <Badge>{t('indexes.expires', { amount: number(life.amount), unit: t(`indexes.units.${life.unit}`) })}</Badge>}
      {index.partial && (
        <span className={styles.partial}>
          {t('indexes.only')} <Text code>{summary(index.partial)}</Text>
        </span>
      )}
    </span>
  );
}

/** Whether it serves queries, and if it does, whether it is worth its room. */
export function StateCell({ collection, index, all }: { collection: string; index: IndexInfo; all: readonly IndexInfo[] }) {
  const { t } = useTranslation('dataTools');
  if (index.state === 'building') return <Progress label={t('indexes.building')} value={index.progress} />;
  if (index.state === 'failed') {
    return (
      <span className={classes(styles.badges, styles.state)}>
        <Badge tone="danger" hasDot>
          {t('indexes.failed')}
        </Badge>
        <BuildError collection={collection} index={index} />
      </span>
    );
  }
  const covering = coveredBy(index, all);
  return (
    <span className={classes(styles.badges, styles.state)}>
      <Badge tone="ok" hasDot>
        {t('indexes.ready')}
      </Badge>
      {covering && (
        <span className={styles.covered}>
          {t('indexes.covered')} <Text code>{covering.name}</Text>
        </span>
      )}
      {!covering && isUnused(index) && <Badge tone="warn">{t('indexes.unused')}</Badge>}
    </span>
  );
}
