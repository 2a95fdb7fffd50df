import {
  ChevronsUpDown,
  CircleHelp,
  ClipboardList,
  Clock,
  Languages,
  LogOut,
  Moon,
  Plus,
  Search,
  Sun,
  SunMoon,
  UserRound,
} from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { nodes } from '@/api/nodes';
import { signOut, useSession } from '@/api/session';
import { StatusDot } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { Menu } from '@/ui/Menu';
import { Text } from '@/ui/Text';
import { useAccess } from './access';
import { closeDrawer, useDrawerIsOpen } from './drawer';
import { useHealth } from './health';
import { Link } from './Link';
import { Logo } from './Logo';
import { type PageEntry, pages } from './pages';
import { go, usePlace } from './place';
import { language, type Preferences, setPreferences, usePreferences } from './preferences';
import styles from './Rail.module.css';
import { Keys } from './ShortcutSheet';

export interface RailProps {
  onSearch: () => void;
  onHelp: () => void;
}

export function Rail({ onSearch, onHelp }: RailProps) {
  const { t } = useTranslation('shell');
  const isOpen = useDrawerIsOpen();
  const ofEnvironment = pages.filter((page) => !page.isOfCluster);
  const ofCluster = pages.filter((page) => page.isOfCluster);
  return (
    <>
      <aside className={classes(styles.rail, isOpen && styles.open)}>
        <div className={styles.brand}>
          <Logo />
          <span>yunbase</span>
        </div>
        <EnvironmentSwitch />
        <button
          type="button"
          className={styles.search}
          onClick={() => {
            closeDrawer();
            onSearch();
          }}
        >
          <Search />
          <span>{t('search')}</span>
          <Keys keys="Mod+k" />
        </button>
        <nav className={styles.nav} aria-label={t('pagesLabel')}>
          <Entries entries={ofEnvironment} />
          <h2>{t('ofCluster')}</h2>
          <Entries entries={ofCluster} />
        </nav>
        <div className={styles.foot}>
          <HealthLine />
          <OperatorMenu onHelp={onHelp} />
        </div>
      </aside>
      {isOpen && <button type="button" className={styles.veil} aria-label={t('closeMenu')} onClick={closeDrawer} />}
    </>
  );
}

function Entries({ entries }: { entries: readonly PageEntry[] }) {
  const { t } = useTranslation('shell');
  const { page } = usePlace();
  const { can } = useAccess();
  return (
    <ul>
      {entries.map(({ id, icon: Icon, needs }) => (
        <li key={id}>
          <Link
            to={[id]}
            isCurrent={page === id}
            className={classes(styles.entry, !can(needs) && styles.closed)}
            onNavigate={closeDrawer}
          >
            <Icon />
            {t(`pages.${id}`)}
          </Link>
        </li>
      ))}
    </ul>
  );
}

function EnvironmentSwitch() {
  const { t } = useTranslation('shell');
  const { env, page } = usePlace();
  const { whyNot } = useAccess();
  const { data } = useCall('Cluster/ListEnvironments', {}, { staleMs: 30_000 });
  const environments = (data?.environments ?? []).map(({ name }) => ({
    id: `env:${name}`,
    label: <Text>{name}</Text>,
    isChosen: name === env,
    onAction: () => {
      go([page || 'home'], { env: name });
      closeDrawer();
    },
  }));
  const create = {
    id: 'create',
    label: t('newEnvironment'),
    icon: Plus,
    whyNot: whyNot('environment.change'),
    onAction: () => go(['settings', 'new']),
  };
  return (
    <div className={styles.environment}>
      <Menu label={t('environments')} placement="bottom start" groups={[environments, [create]]}>
        <Button wide>
          <span className={styles.environmentName}>
            <span className="visually-hidden">{t('environment')} </span>
            <Text>{env}</Text>
          </span>
          <ChevronsUpDown />
        </Button>
      </Menu>
    </div>
  );
}

function HealthLine() {
  const { t } = useTranslation('shell');
  const { tone, sentence } = useHealth();
  return (
    <Link to={['cluster']} className={styles.health} onNavigate={closeDrawer}>
      <StatusDot tone={tone} />
      <span title={t('askedNode', { node: nodes.current })}>{sentence}</span>
    </Link>
  );
}

const THEMES = { auto: SunMoon, light: Sun, dark: Moon };

function OperatorMenu({ onHelp }: { onHelp: () => void }) {
  const { t } = useTranslation('shell');
  const session = useSession();
  const preferences = usePreferences();
  const choose = (changes: Partial<Preferences>) => () => void setPreferences(changes);
  const roles = session?.roles.map(({ role, env }) => t(`roles.${role as 'owner'}`) + (env ? ` @${env}` : ''));
  const isChinese = language(preferences) === 'zh';
  return (
    <Menu
      label={t('you')}
      placement="top start"
      groups={[
        (['auto', 'light', 'dark'] as const).map((theme) => ({
          id: theme,
          icon: THEMES[theme],
          label: t(`themes.${theme}`),
          isChosen: preferences.theme === theme,
          onAction: choose({ theme }),
        })),
        [
          // In the language that it leads to, for those who cannot read the present one.
          {
            id: 'language',
            icon: Languages,
            label: isChinese ? 'English' : '中文',
            onAction: choose({ language: isChinese ? 'en' : 'zh' }),
          },
          {
            id: 'zone',
            icon: Clock,
            label: t('utc'),
            isChosen: preferences.timeZone === 'UTC',
            onAction: choose({ timeZone: preferences.timeZone === 'UTC' ? 'local' : 'UTC' }),
          },
          { id: 'help', icon: CircleHelp, label: t('shortcuts'), detail: '?', onAction: onHelp },
        ],
        [
          { id: 'forms', icon: ClipboardList, label: t('forms'), onAction: () => go(['forms'], { env: '' }) },
          { id: 'account', icon: UserRound, label: t('account'), onAction: () => go(['access', 'you']) },
          { id: 'out', icon: LogOut, label: t('signOut'), onAction: () => void signOut() },
        ],
      ]}
    >
      <Button wide kind="quiet" icon={UserRound}>
        <span className={styles.operator}>
          <Text>{session?.name ?? ''}</Text>
          <small>{roles?.join(', ')}</small>
        </span>
      </Button>
    </Menu>
  );
}
