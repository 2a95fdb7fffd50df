// Moments as the browser's own field for date and time has them: `2026-01-31T12:05`, without a time zone.

const MINUTE_MS = 60_000;

/** How many milliseconds the clock of the reader is before UTC at a moment. */
const offset = (ms: number, isUtc: boolean) => (isUtc ? 0 : -new Date(ms).getTimezoneOffset() * MINUTE_MS);

export function toField(ms: number, isUtc: boolean, precision: 'minute' | 'second' = 'minute'): string {
  return new Date(ms + offset(ms, isUtc)).toISOString().slice(0, precision === 'minute' ? 16 : 19);
}

/** Milliseconds since 1970; undefined while the field is not filled in. */
export function fromField(text: string, isUtc: boolean): number | undefined {
  const ms = Date.parse(isUtc ? `${text}Z` : text);
  return Number.isNaN(ms) ? undefined : ms;
}
