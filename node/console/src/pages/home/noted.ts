// The part of what did not work that is needed before its view is loaded.
import type { ListRefusalsResponse, NotedCollection } from '@/api/types';

/** The lists of what has been tried too little. */
export const COVERAGE = [
  'untriedCollections',
  'untriedFunctions',
  'changedCollections',
  'oneUserCollections',
  'oneUserFunctions',
] as const;

export const lastOf = ({ requests }: NotedCollection): number => Math.max(...requests.map(({ lastAtMs }) => lastAtMs));

/** What has happened after `sinceMs`. The entry of a collection replaces the refusals of its rules. */
export function since({ refusals, app, ...rest }: ListRefusalsResponse, sinceMs: number): ListRefusalsResponse {
  const isNoted = (name: string) => app?.collections.some((one) => one.isFinding && one.name === name);
  return {
    ...rest,
    refusals: refusals.filter(
      ({ fix, subject, lastAtMs }) => lastAtMs > sinceMs && !(fix.endsWith('_rules') && isNoted(subject)),
    ),
    ...(app && { app: { ...app, collections: app.collections.filter((one) => lastOf(one) > sinceMs) } }),
  };
}
