import { ChevronRight, CircleHelp, Menu as MenuIcon } from 'lucide-react';
import { type ReactNode, useEffect, useRef } from 'react';
import { useTranslation } from 'react-i18next';
import { IconButton } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { Text } from '@/ui/Text';
import { openDrawer } from './drawer';
import { Link } from './Link';
import { GUIDES, manualUrl } from './manual';
import styles from './Page.module.css';
import type { PageId } from './pages';
import { hasMoved, type Target, usePlace } from './place';

export interface Crumb {
  label: string;
  to: Target;
}

export interface PageProps {
  /** What the page is about. Names from data may stand here. */
  title: string;
  /** What it belongs to, from the outside to the inside: `[{ label: t('title'), to: ['data'] }]`. */
  trail?: readonly Crumb[];
  /** At the end of the head: what can be done here, `CopyAs`. */
  actions?: ReactNode;
  /** The page fills the window and scrolls inside of itself: for grids and editors. */
  fills?: boolean;
  children: ReactNode;
}

/** The frame of every page: title, trail, actions. */
export function Page({ title, trail = [], actions, fills = false, children }: PageProps) {
  const { t } = useTranslation('shell');
  const { env, page } = usePlace();
  const heading = useRef<HTMLHeadingElement>(null);

  useEffect(() => {
    document.title = [title, env, 'yunbase'].filter(Boolean).join(' · ');
  }, [title, env]);

  // Whoever uses a screen reader hears the new page's name; the first page has just been announced by the browser.
  useEffect(() => {
    const isBusy = document.activeElement?.closest('main');
    if (hasMoved() && !isBusy) heading.current?.focus({ preventScroll: true });
  }, []);

  return (
    <>
      <header className={styles.head}>
        <span className={styles.menu}>
          <IconButton icon={MenuIcon} label={t('menu')} onPress={openDrawer} />
        </span>
        <nav className={styles.trail} aria-label={t('trail')}>
          {trail.map(({ label, to }) => (
            <span key={to.join('/')} className={styles.crumb}>
              <Link to={to}>
                <Text>{label}</Text>
              </Link>
              <ChevronRight />
            </span>
          ))}
          <h1 ref={heading} tabIndex={-1}>
            <Text>{title}</Text>
          </h1>
          <a
            className={styles.manual}
            href={manualUrl(GUIDES[page as PageId])}
            target="_blank"
            rel="noreferrer"
            title={t('manual')}
          >
            <CircleHelp />
          </a>
        </nav>
        {actions && <div className={styles.actions}>{actions}</div>}
      </header>
      <div className={classes(styles.content, fills && styles.fills)}>{children}</div>
    </>
  );
}

/** A part of a page under a heading of its own. */
export function Section({ title, actions, children }: { title: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <section className={styles.section}>
      <div className={styles.sectionHead}>
        <h2>{title}</h2>
        {actions}
      </div>
      {children}
    </section>
  );
}

/**
 * A line of controls above a list: search, filters; buttons after `<Space />` stand at the end. Those within `<Space>` do so
 * together, also on a line of their own.
 */
export function Toolbar({ children }: { children: ReactNode }) {
  return <div className={styles.toolbar}>{children}</div>;
}

export function Space({ children }: { children?: ReactNode }) {
  return <span className={styles.space}>{children}</span>;
}
