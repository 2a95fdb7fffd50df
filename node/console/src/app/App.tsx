import { QueryClientProvider } from '@tanstack/react-query';
import { lazy, Suspense, useEffect } from 'react';
import { I18nProvider } from 'react-aria-components/I18nProvider';
import { isEditor } from '@/api/access';
import { queryClient } from '@/api/hooks';
import { useSession } from '@/api/session';
import { loadPageWords } from '@/i18n';
import { loadRestLater } from './later';
import { Notices } from './Notices';
import { usePlace } from './place';
import { language, usePreferences } from './preferences';
import { Shell } from './Shell';

const SignIn = lazy(() => import('@/pages/enter/SignIn'));
const ConfirmScan = lazy(() => import('@/pages/enter/ConfirmScan'));
const Setup = lazy(() => import('@/pages/enter/Setup'));
const Forms = lazy(() => loadPageWords().then(() => import('@/pages/forms')));
// For whoever writes pages, and for tests of components; the console that is compiled into the binary has none.
const Gallery =
  import.meta.env.MODE === 'production' ? undefined : lazy(() => loadPageWords().then(() => import('@/pages/gallery')));

export function App() {
  const name = useSession()?.name;
  useEffect(loadRestLater, []);
  useEffect(() => {
    // What one operator has seen is not for the next one.
    if (name === undefined) queryClient.clear();
  }, [name]);
  return (
    <I18nProvider locale={language(usePreferences()) === 'zh' ? 'zh-CN' : 'en-GB'}>
      <QueryClientProvider client={queryClient}>
        <Suspense>
          <Screen />
        </Suspense>
        <Notices />
      </QueryClientProvider>
    </I18nProvider>
  );
}

function Screen() {
  const session = useSession();
  const hasOnlyForms = isEditor(session?.roles ?? []);
  const { env, page } = usePlace();
  if (!env && page === 'setup' && !hasOnlyForms) return <Setup />;
  if (Gallery && !env && page === 'gallery') return <Gallery />;
  if (!session) return <SignIn />;
  if (!env && page === 'scan') return <ConfirmScan />;
  if (hasOnlyForms || (!env && page === 'forms')) return <Forms />;
  return <Shell />;
}
