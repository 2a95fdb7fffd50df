// What people say about a file, as a text that they edit: an object of texts.
import { JsonError } from '@/values/json';
import { fromText } from '@/values/parse';
import { toText } from '@/values/text';

export function metadataText(metadata: Readonly<Record<string, string>>): string {
  const fields = Object.entries(metadata).map(([name, text]) => [name, { type: 'string', text }] as const);
  return toText({ type: 'object', fields });
}

/** Undefined when the text is no object of texts. */
export function metadataOf(text: string): Record<string, string> | undefined {
  if (!text.trim()) return {};
  try {
    const value = fromText(text);
    if (value.type !== 'object') return undefined;
    const texts = value.fields.flatMap(([name, field]) => (field.type === 'string' ? [[name, field.text] as const] : []));
    return texts.length === value.fields.length ? Object.fromEntries(texts) : undefined;
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}
