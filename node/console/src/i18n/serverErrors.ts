// Errors of the server in the language of the page. The server writes English, so only Chinese has a catalog.
import type { ApiError } from '@/api/error';
import type { ErrorCause } from '@/api/types';

export interface ErrorTexts {
  /** By `reason` or `code`. */
  codes: Record<string, string>;
  /** By the kind of the cause; `{{name}}` is a parameter. */
  kinds: Record<string, string>;
}

export interface Translated {
  text: string;
  /** Whether the text says only what class of error it is, so that the server's message is needed to understand it. */
  isGeneral: boolean;
}

const own = (texts: Record<string, string>, key: string) => (Object.hasOwn(texts, key) ? texts[key] : undefined);

function causeText(texts: ErrorTexts, { kind, parameters, cause }: ErrorCause): string | undefined {
  const nested = cause && causeText(texts, cause);
  return own(texts.kinds, kind)?.replace(
    /\{\{(\w+)\}\}/g,
    (_, name: string) => (name === 'cause' && nested) || (parameters[name] ?? ''),
  );
}

export function translateError(texts: ErrorTexts, error: ApiError): Translated {
  const specific = error.known && causeText(texts, error.known);
  if (specific) return { text: specific, isGeneral: false };
  const general = own(texts.codes, error.reason) ?? own(texts.codes, error.code) ?? texts.codes.unknown;
  return { text: general ?? '', isGeneral: true };
}
