import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { SeriesName } from '@/api/series';
import { promql, scrapeConfig } from './promql';

const source = [
  'src/metrics.rs',
  'services/functions/src/metrics.rs',
  'common/insight/src/meters.rs',
  'services/realtime/src/metrics.rs',
]
  .map((file) => readFileSync(new URL(`../../../../${file}`, import.meta.url), 'utf8'))
  .join('');

const KNOWN: SeriesName[] = [
  'requests',
  'errors',
  'latency_p50',
  'latency_p99',
  'function_calls',
  'function_errors',
  'function_cold_starts',
  'function_p50',
  'function_p99',
  'resident_bytes',
  'watches',
  'lag',
];

test.each(KNOWN)('nodes have what the query for %s asks for', (name) => {
  const metrics = promql(name, 'demo')?.match(/yunbase_\w+/g) ?? [];
  expect(metrics.length).toBeGreaterThan(0);
  for (const metric of metrics) {
    // What the library adds: the prefix, units, and endings of counters and histograms.
    const registered = metric.replace(/^yunbase_/, '').replace(/_total$|_bucket$|_count$/, '');
    expect(source).toContain(`"${registered.replace(/_(seconds|bytes)$/, '')}"`);
  }
});

test('an environment is a label', () => {
  expect(promql('function_errors', 'demo')).toBe('sum(rate(yunbase_function_calls_total{env="demo",outcome!="ok"}[5m]))');
  expect(promql('function_calls', '')).toBe('sum(rate(yunbase_function_calls_total[5m]))');
  expect(promql('requests', 'demo')).toBe('sum(rate(yunbase_request_duration_seconds_count{env="demo"}[5m]))');
  expect(promql('reads', 'demo')).toBeUndefined();
});

test('Prometheus is told of all nodes', () => {
  expect(scrapeConfig(['10.0.0.1:7600', '[::1]:7600'], 'https')).toBe(`scrape_configs:
  - job_name: yunbase
    scheme: https
    static_configs:
      - targets:
          - "10.0.0.1:7600"
          - "[::1]:7600"`);
});
