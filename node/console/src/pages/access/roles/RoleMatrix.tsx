import { Check, Minus } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { ACTIONS, type Action, isOfCluster, rolesFor } from '@/api/access';
import { useSession } from '@/api/session';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Table, type TableColumn } from '@/ui/Table';
import { ROLES } from '../operators/rules';
import styles from './roles.module.css';

/** Seeing nodes and environments takes any role anywhere. */
const isOfWhole = (action: Action) => isOfCluster(action) || action === 'cluster.view';

/** Says in words what each role may do. */
export function RoleMatrix() {
  const { t } = useTranslation(['access', 'shell', 'common']);
  const own = useSession()?.roles ?? [];
  const columns: TableColumn<Action>[] = [
    { id: 'action', title: t('roles.may'), render: (action) => t(`may.${action}`) },
    // An editor may do none of these.
    ...ROLES.filter((role) => role !== 'editor').map((role) => ({
      id: role,
      title: t(`shell:roles.${role}`),
      render: (action: Action) => <Answer isYes={rolesFor(action).includes(role)} />,
    })),
  ];
  return (
    <div className={styles.page}>
      <dl className={styles.roles}>
        {ROLES.map((role) => (
          <div key={role}>
            <dt>
              {t(`shell:roles.${role}`)} {own.some((one) => one.role === role) && <Badge tone="ok">{t('operators.you')}</Badge>}
            </dt>
            <dd>{t(`roles.about.${role}`)}</dd>
          </div>
        ))}
      </dl>
      <Section title={t('roles.ofCluster')}>
        <Table label={t('roles.ofCluster')} rows={ACTIONS.filter(isOfWhole)} rowKey={(action) => action} columns={columns} />
      </Section>
      <Section title={t('roles.ofEnvironment')}>
        <Table
          label={t('roles.ofEnvironment')}
          rows={ACTIONS.filter((action) => !isOfWhole(action))}
          rowKey={(action) => action}
          columns={columns}
        />
      </Section>
      <p className={styles.everybody}>{t('roles.everybody')}</p>
    </div>
  );
}

function Answer({ isYes }: { isYes: boolean }) {
  const { t } = useTranslation('common');
  const Icon = isYes ? Check : Minus;
  return <Icon role="img" aria-label={t(isYes ? 'yes' : 'no')} className={isYes ? styles.yes : styles.no} />;
}
