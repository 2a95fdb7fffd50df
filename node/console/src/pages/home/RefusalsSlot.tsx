import { lazy, Suspense, useState } from 'react';
import { useCall } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { loadPageWords } from '@/i18n';
import { COVERAGE, lastOf, since } from './noted';

const EVERY_MS = 15_000;

// The rest of the page is useful without it, so a failed download shows nothing.
const Refusals = lazy(() =>
  Promise.all([import('./Refusals'), loadPageWords()]).then(
    ([module]) => module,
    () => ({ default: () => null }),
  ),
);

/** Loads the list of what did not work, if there is anything since it was last hidden in this browser. */
export function RefusalsSlot({ env }: { env: string }) {
  const key = `yunbase.refusalsHidden.${env}`;
  const [hiddenMs, setHiddenMs] = useState(() => Number(localStorage.getItem(key)));
  const { can } = useAccess();
  const { data } = useCall('Traces/ListRefusals', can('data.read') ? { env } : undefined, { everyMs: EVERY_MS, staleMs: 0 });
  if (!data) return null;
  const shown = since(data, hiddenMs);
  const times = [...shown.refusals.map(({ lastAtMs }) => lastAtMs), ...(shown.app?.collections.map(lastOf) ?? [])];
  const hasUntried = !hiddenMs && COVERAGE.some((key) => data.app?.[key].length);
  if (!times.length && !hasUntried) return null;
  const hide = () => {
    const lastMs = Math.max(1, ...times);
    setHiddenMs(lastMs);
    localStorage.setItem(key, String(lastMs));
  };
  return (
    <Suspense>
      <Refusals {...shown} onHide={hide} />
    </Suspense>
  );
}
