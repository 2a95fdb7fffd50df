import { usePreferences } from '@/app/preferences';

/** The time zone in which the viewer reads and enters times. */
export function useZone(): { isUtc: boolean; zone: string } {
  const isUtc = usePreferences().timeZone === 'UTC';
  return { isUtc, zone: isUtc ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone };
}
