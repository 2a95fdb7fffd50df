// How Connect puts messages on a stream: one byte of flags, four of length (big-endian), then the message.

/** Largest message that is taken. */
export const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;
/** The flag of the last envelope, which says how the stream has ended. */
export const END = 2;

const HEAD_BYTES = 5;

export interface Envelope {
  flags: number;
  message: Uint8Array;
}

/** Puts one message into an envelope. */
export function enclose(message: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(HEAD_BYTES + message.length);
  new DataView(bytes.buffer).setUint32(1, message.length);
  bytes.set(message, HEAD_BYTES);
  return bytes;
}

/** Takes bytes as they come and gives back the envelopes that are complete. */
export class EnvelopeReader {
  private parts: Uint8Array[] = [];
  private bytes = 0;

  push(part: Uint8Array): Envelope[] {
    this.parts.push(part);
    this.bytes += part.length;
    const found: Envelope[] = [];
    while (this.bytes >= HEAD_BYTES) {
      const head = this.peek(HEAD_BYTES);
      const length = new DataView(head.buffer, head.byteOffset).getUint32(1);
      if (length > MESSAGE_BYTES_MAX)
        throw new RangeError(`message of ${length} bytes exceeds the limit of ${MESSAGE_BYTES_MAX}`);
      if (this.bytes < HEAD_BYTES + length) break;
      const whole = this.peek(HEAD_BYTES + length);
      found.push({ flags: head[0] ?? 0, message: whole.subarray(HEAD_BYTES, HEAD_BYTES + length) });
      this.parts = [whole.subarray(HEAD_BYTES + length)];
      this.bytes -= HEAD_BYTES + length;
    }
    return found;
  }

  /** The first part, made at least `length` long by joining all when it is shorter. */
  private peek(length: number): Uint8Array {
    const first = this.parts[0] ?? new Uint8Array();
    if (first.length >= length) return first;
    const all = new Uint8Array(this.bytes);
    let at = 0;
    for (const part of this.parts) {
      all.set(part, at);
      at += part.length;
    }
    this.parts = [all];
    return all;
  }
}
