// How long the frames of a page take, and how soon it is there. Playwright looks for elements within the page, which is more work
// than what is measured: so none of this waits for elements by `expect`.
import { expect, type Page } from '@playwright/test';
import { isBenchmark } from './environment.ts';

/** A part of a trace: https://docs.google.com/document/d/1CvAClvFfyA5R-PhYUmn5OOQtYMH4h6I0nSsKchNAySU */
interface TraceEvent {
  name: string;
  ph: string;
  pid: number;
  tid: number;
  /** Microseconds: the begin, the length by the clock, and that by the processor's time of the thread. */
  ts: number;
  dur?: number;
  tdur?: number;
  args: { name?: string };
}

/** No frame of a list may take longer, on a machine that does `aPiece` of work within `PIECE_MS`. */
const FRAME_MS = 50;
/**
 * Estimated, not measured: the limits were found on a machine on which frames took a little more than half as long as on one that
 * needs 13 ms for a piece.
 */
const PIECE_MS = 8;
const PIECES = 40;
/** Most frames scroll a little, some jump as when somebody drags the thumb. */
const SCROLLS = Array.from({ length: 60 }, (_, frame) => (frame % 12 ? 100 : 90_000));
const ROUNDS_MAX = 8;

/** How many times longer than the machine that the limits are for this one takes at its best just now, but never less than once. */
export async function slowness(page: Page): Promise<number> {
  const blank = await page.context().newPage();
  const times = await blank.evaluate((pieces) => {
    const aPiece = () => {
      const list = document.createElement('div');
      for (let at = 0; at < 200; at++) {
        const row = document.createElement('p');
        row.style.display = 'flex';
        for (const text of ['name', `${at}`, 'true']) {
          const cell = document.createElement('span');
          cell.textContent = text;
          row.append(cell);
        }
        list.append(row);
      }
      document.body.append(list);
      list.getBoundingClientRect();
      list.remove();
    };
    return Array.from({ length: pieces }, () => {
      const start = performance.now();
      aPiece();
      return performance.now() - start;
    });
  }, PIECES);
  await blank.close();
  return Math.max(1, Math.min(...times) / PIECE_MS);
}

/**
 * Scrolls a long list, and returns how many milliseconds the page has worked for the longest frame, had the machine the speed that
 * `FRAME_MS` is for: of the best of some rounds, since whatever else the machine does only makes frames longer. Goes on until one is
 * below `goal`.
 */
async function longestFrame(page: Page, selector: string, goal: number): Promise<number> {
  let slower = Number.POSITIVE_INFINITY;
  let best = Number.POSITIVE_INFINITY;
  for (let round = 0; round < ROUNDS_MAX && !(best / slower < goal); round += 1) {
    slower = Math.min(slower, await slowness(page));
    best = Math.min(best, Math.max(...(await scroll(page, selector, SCROLLS))));
  }
  return best / slower;
}

/** Scrolls an element. The benchmark also requires that no frame takes longer than `FRAME_MS`. */
export async function scrollThrough(page: Page, selector: string): Promise<void> {
  if (isBenchmark) expect(await longestFrame(page, selector, FRAME_MS)).toBeLessThan(FRAME_MS);
  else await scroll(page, selector, SCROLLS);
}

/** How much the page has worked for each frame, by the processor's time, while an element was scrolled by `pixels` in each. */
async function scroll(page: Page, selector: string, pixels: readonly number[]): Promise<number[]> {
  const browser = page.context().browser();
  const devtools = await page.context().newCDPSession(page);
  await browser?.startTracing(page, { categories: ['toplevel', 'devtools.timeline', 'disabled-by-default-devtools.timeline'] });
  // Past Playwright, which would have the page describe itself for its trace.
  await devtools.send('Runtime.evaluate', {
    expression: `(async () => {
      const element = document.querySelector(${JSON.stringify(selector)});
      for (const step of ${JSON.stringify(pixels)}) {
        element.scrollTop += step;
        await new Promise(requestAnimationFrame);
      }
    })()`,
    awaitPromise: true,
  });
  const trace = JSON.parse(String(await browser?.stopTracing())) as { traceEvents: TraceEvent[] };
  const threads = trace.traceEvents.filter(({ name, args }) => name === 'thread_name' && args.name === 'CrRendererMain');
  const all = threads.map((thread) =>
    frames(trace.traceEvents.filter(({ pid, tid }) => pid === thread.pid && tid === thread.tid)),
  );
  return all.sort((a, b) => b.length - a.length)[0] ?? [];
}

/** What a thread has worked up to each frame that it has handed over. */
function frames(events: TraceEvent[]): number[] {
  const whole = events.filter(({ ph }) => ph === 'X').sort((a, b) => a.ts - b.ts || (b.dur ?? 0) - (a.dur ?? 0));
  const times = [0];
  let end = 0;
  for (const { name, ts, dur = 0, tdur = dur } of whole) {
    if (name === 'Commit') times.push(0);
    // Tasks within others are counted with them.
    if (!name.endsWith('RunTask') || ts < end) continue;
    end = ts + dur;
    times[times.length - 1] = (times.at(-1) ?? 0) + tdur / 1000;
  }
  return times;
}

/** Has the pages that are opened from now on note when the first element that matches, with text in it, is painted. */
export async function noteWhenPainted(page: Page, selector: string): Promise<void> {
  await page.addInitScript((wanted) => {
    const painted = new Promise<number>((resolve) =>
      new MutationObserver((_, observer) => {
        if (!document.querySelector(wanted)?.textContent) return;
        observer.disconnect();
        requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
      }).observe(document, { subtree: true, childList: true }),
    );
    Object.assign(globalThis, { painted });
  }, selector);
}

/** When that was, in milliseconds since the page was asked for. */
export const painted = (page: Page): Promise<number> =>
  page.evaluate(() => (globalThis as unknown as { painted: Promise<number> }).painted);
