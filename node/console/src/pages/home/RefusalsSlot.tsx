import { lazy, Suspense, useState } from 'react';
import { useCall } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { loadPageWords } from '@/i18n';

const EVERY_MS = 15_000;

// The rest of the page is useful without it, so a failed download shows nothing.
const Refusals = lazy(() =>
  Promise.all([import('./Refusals'), loadPageWords()]).then(
    ([module]) => module,
    () => ({ default: () => null }),
  ),
);

/** Loads the list of refused requests, if there are any since it was last hidden in this browser. */
export function RefusalsSlot({ env }: { env: string }) {
  const key = `yunbase.refusalsHidden.${env}`;
  const [hiddenMs, setHiddenMs] = useState(() => Number(localStorage.getItem(key)));
  const { can } = useAccess();
  const { data } = useCall('Traces/ListRefusals', can('data.read') ? { env } : undefined, { everyMs: EVERY_MS, staleMs: 0 });
  const refusals = data?.refusals.filter(({ lastAtMs }) => lastAtMs > hiddenMs);
  if (!data || !refusals?.length) return null;
  const hide = () => {
    const lastMs = Math.max(...refusals.map(({ lastAtMs }) => lastAtMs));
    setHiddenMs(lastMs);
    localStorage.setItem(key, String(lastMs));
  };
  return (
    <Suspense>
      <Refusals {...data} refusals={refusals} onHide={hide} />
    </Suspense>
  );
}
