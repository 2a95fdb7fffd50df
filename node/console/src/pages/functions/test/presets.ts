// Events to begin a test with: what the cluster gives to functions, as `node/services/functions` makes it.
import { nodes } from '@/api/nodes';
import type { FunctionConfig } from '@/api/types';
import { bare, isRelative } from '../triggers/httpPath';

export const PRESETS = ['call', 'http', 'timer', 'change'] as const;
export type Preset = (typeof PRESETS)[number];

export interface PresetPlace {
  env: string;
  name: string;
  config: FunctionConfig | undefined;
  nowMs: number;
}

/** The kind of event that the function most likely expects. */
export function firstPreset(config: FunctionConfig | undefined): Preset {
  if (config?.httpPaths.length && config.handler !== 'scf_bootstrap') return 'http';
  if (config?.timers.length) return 'timer';
  return config?.changes.length ? 'change' : 'call';
}

/** The event of a call of this kind. Names come from the function's own triggers, where it has any. */
export function presetEvent(preset: Preset, { env, name, config, nowMs }: PresetPlace): Record<string, unknown> {
  const Time = new Date(nowMs).toISOString().replace(/\.\d+Z$/, 'Z');
  const path = bare(config?.httpPaths[0] ?? `/${name}`);
  switch (preset) {
    case 'call':
      return { name: 'Ann' };
    case 'http':
      return {
        path: isRelative(path) ? '/' : path,
        httpMethod: 'GET',
        headers: { accept: 'application/json', 'user-agent': 'yunbase-console' },
        queryStringParameters: { name: 'Ann' },
        body: '',
        isBase64Encoded: false,
        requestContext: { requestId: 'test', envId: env, sourceIp: '127.0.0.1', host: new URL(nodes.current).host },
      };
    case 'timer': {
      const timer = config?.timers[0];
      return { Type: 'Timer', TriggerName: timer?.name ?? 'nightly', Time, Message: timer?.message ?? '' };
    }
    case 'change': {
      const trigger = config?.changes[0];
      return {
        Type: 'Database',
        TriggerName: trigger?.name ?? 'changed',
        Collection: trigger?.collection ?? 'todos',
        Operation: trigger?.kinds[0] ?? 'update',
        DocumentId: 'a1',
        Document: { _id: 'a1', done: true },
        Before: { _id: 'a1', done: false },
        Time,
      };
    }
  }
}

/** JSON as people write it. */
export const eventText = (event: unknown) => JSON.stringify(event, null, 2);
