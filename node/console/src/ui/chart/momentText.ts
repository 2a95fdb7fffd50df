import type { Format } from '../makeFormat';

const MINUTE_MS = 60_000;
/** The length of the day on which daylight saving time begins. */
const SHORTEST_DAY_MS = 23 * 60 * MINUTE_MS;

/**
 * A moment of a chart, no longer than it takes to tell it from the others: with its day where they are of several, with
 * seconds where they are less than a minute apart, and without a time where they are whole days.
 */
export function momentText(ms: number, times: ArrayLike<number>, { day, time }: Pick<Format, 'day' | 'time'>): string {
  const first = times[0] ?? ms;
  const last = times[times.length - 1] ?? ms;
  const step = (times[1] ?? ms) - first;
  if (step >= SHORTEST_DAY_MS && time(ms) === '00:00:00') return day(ms);
  const isFine = step < MINUTE_MS;
  const clock = isFine ? time(ms) : time(ms).slice(0, 5);
  return day(first) === day(last) ? clock : `${day(ms)} ${clock}`;
}
