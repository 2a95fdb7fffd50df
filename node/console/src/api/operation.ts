/** A name for the writes of one action, to pass to `database`. The history lists and undoes them together. */
export function newOperation(): string {
  // `crypto.randomUUID` needs HTTPS.
  return Array.from(crypto.getRandomValues(new Uint8Array(8)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}
