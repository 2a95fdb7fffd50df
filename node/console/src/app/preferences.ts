// What people choose for themselves, kept in the browser: theme, language, time zone, density.
import { useSyncExternalStore } from 'react';
import { type Language, loadLanguage } from '@/i18n';

const KEY = 'yunbase.preferences';

export interface Preferences {
  theme: 'auto' | 'light' | 'dark';
  language: 'auto' | Language;
  timeZone: 'local' | 'UTC';
  /** `compact` shows more rows; fingers get their room all the same. */
  density: 'normal' | 'compact';
}

const DEFAULTS: Preferences = { theme: 'auto', language: 'auto', timeZone: 'local', density: 'normal' };

function read(): Preferences {
  try {
    return { ...DEFAULTS, ...(JSON.parse(localStorage.getItem(KEY) ?? '{}') as Partial<Preferences>) };
  } catch {
    return DEFAULTS;
  }
}

let current = read();
const listeners = new Set<() => void>();
const dark = matchMedia('(prefers-color-scheme: dark)');

/** The language that is shown. */
export function language(preferences = current): Language {
  if (preferences.language !== 'auto') return preferences.language;
  return navigator.languages.some((tag) => tag.toLowerCase().startsWith('zh')) ? 'zh' : 'en';
}

export function isDark(): boolean {
  return current.theme === 'dark' || (current.theme === 'auto' && dark.matches);
}

async function apply(): Promise<void> {
  document.documentElement.dataset.theme = isDark() ? 'dark' : 'light';
  document.documentElement.dataset.density = current.density;
  // Before anything is waited for: React takes back the tick of a field whose value has not changed by the end of the press.
  for (const listener of listeners) listener();
  await loadLanguage(language());
}

export function preferences(): Preferences {
  return current;
}

export async function setPreferences(changes: Partial<Preferences>): Promise<void> {
  current = { ...current, ...changes };
  localStorage.setItem(KEY, JSON.stringify(current));
  await apply();
}

/** Applies the preferences, and follows other tabs and the system. */
export async function startPreferences(): Promise<void> {
  dark.addEventListener('change', () => void apply());
  addEventListener('storage', (event) => {
    if (event.key !== KEY) return;
    current = read();
    void apply();
  });
  await apply();
}

const subscribe = (listener: () => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};

export function usePreferences(): Preferences {
  return useSyncExternalStore(subscribe, preferences);
}

export const useUtc = (): boolean => usePreferences().timeZone === 'UTC';

/** Whether it is dark now; charts and editors draw themselves. */
export function useDark(): boolean {
  return useSyncExternalStore(subscribe, isDark);
}
