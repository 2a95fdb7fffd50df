// The restorable periods of each environment, derived from its backups.
import type { BackupInfo, BackupState, DamagedBackup, StoredBackup } from '@/api/types';

/** The name under which the operators and the keys for all environments are backed up. */
export const CLUSTER = '_cluster';
const SECOND_MS = 1_000;

/** Both ends are included, in milliseconds since 1970. */
export interface Period {
  fromMs: number;
  untilMs: number;
}

/** What is known about the backups of one environment. */
export interface Coverage {
  env: string;
  /** False if the repository has backups of it, but the schedule does not cover it. */
  isScheduled: boolean;
  /** The last restorable moment; 0 if there is none. */
  untilMs: number;
  error: string;
  /** Oldest first, with a gap between any two. */
  periods: Period[];
  /** Files whose content is missing from the newest backup. */
  damagedFiles: number;
  /** Backups that cannot be read. A restore that skips damaged objects may still use them. */
  damagedBackups: number;
}

export type Backup = BackupInfo & Omit<StoredBackup, 'info'>;

export const flatten = (stored: readonly StoredBackup[]): Backup[] =>
  stored.flatMap(({ info, ...origin }) => (info ? [{ ...info, ...origin }] : []));

/** One history of an environment. */
export interface History {
  timeline: string;
  cluster: string;
  untilMs: number;
  periods: Period[];
}

/** The timelines of `env`, beginning with the one that reaches furthest. */
export function historiesOf(backups: readonly Backup[], env: string): History[] {
  const own = backups.filter((one) => one.env === env);
  const clusters = new Map(own.map(({ timeline, cluster }) => [timeline, cluster]));
  const histories = [...clusters].map(([timeline, cluster]) => {
    const periods = merge(own.filter((one) => one.timeline === timeline));
    return { timeline, cluster, periods, untilMs: periods.at(-1)?.untilMs ?? 0 };
  });
  return histories.sort((a, b) => b.untilMs - a.untilMs);
}

/** Joins the periods that overlap or touch. */
export function merge(backups: readonly Period[]): Period[] {
  const periods: Period[] = [];
  for (const { fromMs, untilMs } of [...backups].sort((a, b) => a.fromMs - b.fromMs)) {
    const last = periods.at(-1);
    if (last && fromMs <= last.untilMs + 1) last.untilMs = Math.max(last.untilMs, untilMs);
    else periods.push({ fromMs, untilMs });
  }
  return periods;
}

/** Every environment that is scheduled or has a backup, by name, with `_cluster` last. */
export function coverageOf(
  states: readonly BackupState[],
  backups: readonly BackupInfo[],
  damaged: readonly DamagedBackup[] = [],
): Coverage[] {
  const names = [...new Set([...states, ...backups, ...damaged].map(({ env }) => env))];
  names.sort((a, b) => Number(a === CLUSTER) - Number(b === CLUSTER) || a.localeCompare(b));
  return names.map((env) => {
    const state = states.find((one) => one.env === env);
    const own = backups.filter((one) => one.env === env);
    const periods = merge(own);
    return {
      env,
      isScheduled: state !== undefined,
      untilMs: Math.max(state?.untilMs ?? 0, periods.at(-1)?.untilMs ?? 0),
      error: state?.error ?? '',
      periods,
      damagedFiles: own.at(-1)?.damagedFiles ?? 0,
      damagedBackups: damaged.filter((one) => one.env === env).length,
    };
  });
}

/** The first restorable moment of the second that begins at `ms`. A backup without changes can be shorter than a second. */
export function restorableIn(periods: readonly Period[], ms: number): number | undefined {
  const period = periods.find(({ fromMs, untilMs }) => fromMs < ms + SECOND_MS && ms <= untilMs);
  return period && Math.max(ms, period.fromMs);
}

/** The restorable moment that is closest to `ms`. */
export function nearest(periods: readonly Period[], ms: number): number | undefined {
  const moments = periods.map(({ fromMs, untilMs }) => Math.min(Math.max(ms, fromMs), untilMs));
  return moments.sort((a, b) => Math.abs(a - ms) - Math.abs(b - ms))[0];
}
