// The same figures for Prometheus, where a node has them on `/metrics`, too.
import type { SeriesName } from '@/api/series';

const CALLS = 'yunbase_function_calls_total';
const CALL_DURATIONS = 'yunbase_function_duration_seconds';
const REQUEST_DURATIONS = 'yunbase_request_duration_seconds';

const quantile = (histogram: string, share: number, labels: string) =>
  `histogram_quantile(${share}, sum by (le) (rate(${histogram}_bucket${labels}[5m])))`;

/** A query for a figure of an environment, or of all; undefined where Prometheus knows nothing of it. */
export function promql(name: SeriesName, env: string): string | undefined {
  const own = env ? [`env="${env}"`] : [];
  const labels = (...more: string[]) => {
    const all = [...own, ...more];
    return all.length ? `{${all.join(',')}}` : '';
  };
  switch (name) {
    case 'requests':
      return `sum(rate(${REQUEST_DURATIONS}_count${labels()}[5m]))`;
    case 'errors':
      return `sum(rate(yunbase_request_errors_total${labels()}[5m]))`;
    case 'latency_p50':
      return quantile(REQUEST_DURATIONS, 0.5, labels());
    case 'latency_p99':
      return quantile(REQUEST_DURATIONS, 0.99, labels());
    case 'function_calls':
      return `sum(rate(${CALLS}${labels()}[5m]))`;
    case 'function_errors':
      return `sum(rate(${CALLS}${labels('outcome!="ok"')}[5m]))`;
    case 'function_cold_starts':
      return `sum(rate(yunbase_function_cold_starts_total${labels()}[5m]))`;
    case 'function_p50':
      return quantile(CALL_DURATIONS, 0.5, labels());
    case 'function_p99':
      return quantile(CALL_DURATIONS, 0.99, labels());
    case 'resident_bytes':
      return 'sum(yunbase_resident_memory_bytes)';
    case 'watches':
      return 'sum(yunbase_realtime_watches)';
    case 'lag':
      return 'max(max by (group) (yunbase_group_committed_index) - min by (group) (yunbase_group_applied_index))';
    default:
      return undefined;
  }
}

/** Has Prometheus read the nodes at these addresses. */
export function scrapeConfig(addresses: readonly string[], scheme: string): string {
  const targets = addresses.map((address) => `          - ${JSON.stringify(address)}`);
  return [
    'scrape_configs:',
    '  - job_name: yunbase',
    ...(scheme === 'https' ? ['    scheme: https'] : []),
    '    static_configs:',
    '      - targets:',
    ...targets,
  ].join('\n');
}
