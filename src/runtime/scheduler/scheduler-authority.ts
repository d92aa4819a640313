import type { Clock, Logger, StateStore } from '../../base/ports.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { proveAuthority } from '../tls/authority-proof.ts';
import { type GivenAuthority, unusableError } from '../tls/given-authority.ts';

/**
 * Proves the operator's CA, and rejects with a `StartError` if it has a problem. One that the cluster may already know
 * always passes, so that neither an upgrade nor a wrong clock keeps its scheduler from starting (rule H2). The problem
 * then keeps the file from being used for anything new.
 */
export async function admitAuthority(
  given: GivenAuthority,
  { etcdBinary, bootstrap }: Pick<SchedulerOptions, 'etcdBinary' | 'bootstrap'>,
  {
    store,
    clock,
    log,
  }: { readonly store: Pick<StateStore, 'load'>; readonly clock: Clock; readonly log: Logger },
): Promise<GivenAuthority> {
  const proven = await proveAuthority(given, { etcdBinary, nowMs: clock.wallMs() });
  const { id, file, problem, whyUntried } = proven;
  if (whyUntried !== null) log.warn('no etcd has tried the ca yet', { file, why: whyUntried });
  if (problem === null) return proven;
  const stored = await store.load();
  const tls = stored && parseRecord(stored.bytes).tls;
  const mayBeKnown =
    stored === null
      ? bootstrap === 'adopt' || bootstrap === 'restore'
      : tls?.authorities.some((one) => one.id === id) || tls?.abandoned?.includes(id);
  if (!mayBeKnown) throw unusableError(file, problem);
  log.warn('the file of the ca has a problem', { file, problem });
  return proven;
}
