// What the importer, the spreadsheet writer and their endpoints report, in the language of the page.
import { i18next } from '@/i18n';

/** A refusal, a note, or the error of a row. */
export interface Problem {
  code: string;
  parameters: Record<string, unknown>;
  /** In English. It names options by their CLI flags, which the import dialog shows too. */
  message: string;
}

/** The translation of a problem, or its own message if the page's language has none. */
export function problemText({ code, parameters, message }: Problem): string {
  const texts = i18next.getResourceBundle(i18next.language, 'problems') as Record<string, string> | undefined;
  const shown = (_: string, name: string): string => [parameters[name]].flat().join('、');
  return texts?.[code]?.replace(/\{(\w+)\}/g, shown) ?? message;
}

/** A problem that ends an import or an export. */
export class Refusal extends Error {
  override readonly name = 'Refusal';

  constructor(readonly problem: Problem) {
    super(problemText(problem));
  }
}
