// Base64. Mini Programs have no `atob`, and WeChat's own functions for this are deprecated.

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

export function toBase64(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += 3) {
    const bits = ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
    for (let digit = 0; digit < 4; digit++) {
      text += at + digit > bytes.length ? '=' : DIGITS.charAt((bits >> (18 - 6 * digit)) & 63);
    }
  }
  return text;
}

/** Accepts the standard and the URL-safe alphabet, with or without padding. */
export function fromBase64(text: string): Uint8Array {
  const digits = text.replace(/-/g, '+').replace(/_/g, '/').replace(/=/g, '');
  const bytes = new Uint8Array((digits.length * 3) >> 2);
  for (let at = 0, bits = 0, held = 0, written = 0; at < digits.length; at++) {
    bits = (bits << 6) | DIGITS.indexOf(digits.charAt(at));
    held += 6;
    if (held >= 8) bytes[written++] = bits >> (held -= 8);
  }
  return bytes;
}
