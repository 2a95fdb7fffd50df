import { ApiError } from '@/api/error';
import { notifyError } from '@/app/notify';
import { i18next } from '@/i18n';

/**
 * Reports that a change in parts has failed after earlier parts have changed `count` documents, and returns the cause. What the cluster
 * says about the count holds only for the part that failed.
 */
export function reportStop(error: unknown, count: number): unknown {
  if (!(error instanceof ApiError)) return error;
  const { known, code, reason, requestId, outcomeUnknown } = error;
  const outer = known?.kind === 'nothing_written' || known?.kind === 'partial_write' ? known : undefined;
  const changed = count + Number(outer?.parameters.count ?? 0);
  const isInDoubt = outcomeUnknown || reason === 'UNREACHABLE';
  if (!changed && !isInDoubt) return error;
  notifyError(i18next.t(isInDoubt ? 'data:stopped.atLeast' : 'data:stopped.after', { count: changed }));
  return outer ? new ApiError({ code, reason, requestId, message: outer.parameters.cause ?? '', cause: outer.cause }) : error;
}
