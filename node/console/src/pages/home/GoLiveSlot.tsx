import { lazy, Suspense, useState } from 'react';
import { useAccess } from '@/app/access';
import { loadPageWords } from '@/i18n';

// The rest of the page is useful without it, so a failed download shows nothing.
const GoLive = lazy(() =>
  Promise.all([import('./GoLive'), loadPageWords()]).then(
    ([module]) => module,
    () => ({ default: () => null }),
  ),
);

/** Loads the steps before going live, for owners who have not hidden them in this browser. */
export function GoLiveSlot({ env }: { env: string }) {
  const key = `yunbase.goLiveHidden.${env}`;
  const [isHidden, setHidden] = useState(() => localStorage.getItem(key) !== null);
  const { can } = useAccess();
  if (isHidden || !can('cluster.change')) return null;
  const hide = () => {
    setHidden(true);
    localStorage.setItem(key, '1');
  };
  return (
    <Suspense>
      <GoLive env={env} onHide={hide} />
    </Suspense>
  );
}
