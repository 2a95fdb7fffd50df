// Words of the page. One JSON file a page and language; only the chosen language is loaded, and of it first what is seen first.
import i18next from 'i18next';
import { initReactI18next } from 'react-i18next';

export type Language = 'en' | 'zh';
type Words = () => Promise<{ default: Record<string, object> }>;

const first: Record<Language, Words> = { en: () => import('./en.ts'), zh: () => import('./zh.ts') };
const ofPages: Record<Language, Words> = { en: () => import('./enPages.ts'), zh: () => import('./zhPages.ts') };
const serverErrors: Record<'zh', Words> = {
  zh: async () => ({ default: { serverErrors: (await import('./errors.zh.json')).default } }),
};
let needsPages = false;

/** Loads a language if need be and shows it. */
export async function loadLanguage(language: Language): Promise<void> {
  if (!i18next.isInitialized) {
    await i18next.use(initReactI18next).init({
      lng: language,
      fallbackLng: false,
      defaultNS: 'common',
      resources: {},
      // React does it.
      interpolation: { escapeValue: false },
      react: { useSuspense: false },
      // People would see the key. Tests fail on errors of the page.
      saveMissing: true,
      missingKeyHandler: (_, page, key) => console.error(`missing translation for ${page}:${key}`),
    });
  }
  await Promise.all([add(language, first), needsPages && add(language, ofPages)]);
  await i18next.changeLanguage(language);
  document.documentElement.lang = language === 'zh' ? 'zh-CN' : 'en';
  // The first page does not wait for these. Until they arrive, or if they cannot, errors keep the server's text.
  if (language === 'zh') add(language, serverErrors).catch(() => undefined);
}

/** Loads what all pages but the first say: before one of them is shown. */
export async function loadPageWords(): Promise<void> {
  needsPages = true;
  // Before the first language is shown, they come with it.
  if (i18next.isInitialized) await add(i18next.language as Language, ofPages);
}

async function add<L extends Language>(language: L, words: Record<L, Words>): Promise<void> {
  for (const [page, content] of Object.entries((await words[language]()).default))
    i18next.addResourceBundle(language, page, content, true, true);
}

export { i18next };
