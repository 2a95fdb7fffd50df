import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { Logo } from '@/app/Logo';
import { manualUrl } from '@/app/manual';
import { language, setPreferences, usePreferences } from '@/app/preferences';
import { Button } from '@/ui/Button';
import styles from './Frame.module.css';

/** What surrounds the pages before the console: sign-in, confirmation of a scan, first run. */
export function Frame({ title, children, isWide = false }: { title: string; children: ReactNode; isWide?: boolean }) {
  const { t } = useTranslation(['enter', 'shell']);
  const isChinese = language(usePreferences()) === 'zh';
  return (
    <div className={styles.frame}>
      <title>{`${title} · yunbase`}</title>
      <header className={styles.head}>
        <span className={styles.brand}>
          <Logo size={22} />
          yunbase
        </span>
        <Button kind="quiet" small onPress={() => void setPreferences({ language: isChinese ? 'en' : 'zh' })}>
          {isChinese ? 'English' : '中文'}
        </Button>
      </header>
      <main className={isWide ? styles.wide : styles.main}>
        <h1>{title}</h1>
        {children}
      </main>
      <footer className={styles.foot}>
        {t('foot', { node: location.host })} · <a href={manualUrl()}>{t('shell:manual')}</a>
      </footer>
    </div>
  );
}
