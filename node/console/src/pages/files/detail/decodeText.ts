/** The beginning of a text in UTF-8; null when it is none. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    // The last character may be cut.
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true });
  } catch {
    return null;
  }
}
