import { type ReactNode, useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Dialog } from '@/ui/Dialog';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { type Chosen, LISTED_MAX, listTarget, PART_MAX, type Target } from './walk';

/** The documents that a question is about. */
export interface Asked {
  chosen: Chosen;
  /** How many the page shows as selected, which may be a lower bound. */
  count: number;
}

export interface ListedProps extends Asked {
  onClose: () => void;
  children: (target: Target) => ReactNode;
}

/** Lists the documents before a question about them, so that the action covers those that it counts. Refuses too many. */
export function Listed({ onClose, children, ...given }: ListedProps) {
  const { t } = useTranslation('data');
  const [{ chosen, count }] = useState(given);
  const [target, setTarget] = useState<Target | 'tooMany' | undefined>(count > LISTED_MAX ? 'tooMany' : undefined);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    if (count > LISTED_MAX) return;
    const controller = new AbortController();
    listTarget(chosen, controller.signal).then(
      (listed) => setTarget(listed ?? 'tooMany'),
      (cause: unknown) => controller.signal.aborted || setError(cause),
    );
    return () => controller.abort();
  }, [chosen, count]);
  if (target === 'tooMany') {
    return (
      <Dialog isOpen title={t('tooMany.title')} onClose={onClose}>
        <Note tone="warn">{t('tooMany.text', { limit: LISTED_MAX })}</Note>
      </Dialog>
    );
  }
  if (target) return children(target);
  return (
    <Dialog isOpen={error !== undefined || count > PART_MAX} title={t('listing')} onClose={onClose}>
      {error === undefined ? <Skeleton /> : <ErrorNote error={error} />}
    </Dialog>
  );
}
