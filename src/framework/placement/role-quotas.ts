import { describeError } from '../../base/errors.ts';
import { messageFields, readMessage, sentences } from '../../base/message.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { isAccessDenied } from '../../mesos/errors.ts';
import type { OperatorClient } from '../../mesos/operator-client.ts';
import type { MasterRole } from '../../mesos/operator-types.ts';
import type { Blocked } from '../../reconcile/decision.ts';
import { reservedShare, type SeatNeed } from './new-seat.ts';
import { atLeast, rounded } from './resources.ts';

/**
 * Detects whether a quota prevents a new member from being placed. When a role reaches its limit, Mesos reports no
 * error but sends smaller offers or none at all.
 *
 * Up to Mesos 1.11, only top-level roles can have quotas. Resources used by child roles count towards the parent's
 * limit. However, Mesos does not enforce that limit on frameworks in the child roles.
 */

/** `hidden` means that the master denies the scheduler access to quotas. */
export type QuotaView =
  | { readonly kind: 'unknown' }
  | { readonly kind: 'hidden' }
  | { readonly kind: 'shown'; readonly roles: readonly MasterRole[] };

interface NewMember {
  readonly role: string;
  readonly need: SeatNeed;
}

const UNITS = { cpus: 'cpus', mem: 'MB of memory', disk: 'MB of disk' } as const;
const NAMES = ['cpus', 'mem', 'disk'] as const;

/** Adds quota information to the message that explains why a new member cannot be placed. */
export function withQuotas(byOffers: Blocked, quotas: QuotaView, member: NewMember): Blocked {
  const { slot, code } = byOffers;
  const reached = describeReachedLimit(quotas, member);
  if (reached !== null) return { code: 'quota-reached', slot, message: reached };
  const hint =
    code === 'no-free-host' || code === 'launches-fail' ? null : describePossibleCause(quotas, member);
  return hint === null
    ? byOffers
    : { code, slot, ...messageFields(sentences`${readMessage(byOffers)}; ${hint}`) };
}

/**
 * Describes the quota limits that `count` new members would exceed. Returns `null` if they fit or the quota is unknown.
 */
export function describeReachedLimit(view: QuotaView, { role, need }: NewMember, count = 1): string | null {
  const quota = view.kind === 'shown' ? view.roles.find(({ name }) => name === role)?.quota : undefined;
  const { cpus, memMb } = reservedShare(need);
  const needed = { cpus, mem: memMb, disk: need.resources.diskMb + (need.storage.wal?.diskMb ?? 0) };
  const who = count === 1 ? 'the member needs' : `${count} members need`;
  const short = NAMES.flatMap((name) => {
    const limit = quota?.limit?.[name];
    if (limit === undefined) return [];
    const [used, total] = [quota?.consumed?.[name] ?? 0, rounded(count * needed[name])];
    if (atLeast(rounded(limit - used), total)) return [];
    return [`${who} ${total} ${UNITS[name]}, but ${used} of ${limit} are used`];
  });
  if (short.length === 0) return null;
  return (
    `role '${role}' has too little quota left for a new member: ${short.join('; ')}. ` +
    'Raise the limit in Mesos (UPDATE_QUOTA), or free up resources in that role'
  );
}

/** Explains how quotas might cause the lack of offers. Returns `null` if there is no such explanation. */
function describePossibleCause(view: QuotaView, { role }: NewMember): string | null {
  if (view.kind === 'unknown') return null;
  const isShown = view.kind === 'shown' && view.roles.some(({ name }) => name === role);
  if (!isShown)
    return `role '${role}' may have reached its quota, but the master does not show this quota to the scheduler`;
  const guaranteed = view.roles
    .filter(({ name }) => name !== role)
    .flatMap(({ name, quota }) => {
      const open = NAMES.flatMap((resource) => {
        const left = rounded((quota?.guarantee?.[resource] ?? 0) - (quota?.consumed?.[resource] ?? 0));
        return left > 0 ? [`${left} ${UNITS[resource]}`] : [];
      });
      return open.length === 0 ? [] : [`${open.join(', ')} for role '${name}'`];
    });
  if (guaranteed.length === 0) return null;
  return `Mesos is holding back resources for the quota guarantees of other roles: ${guaranteed.join('; ')}`;
}

/** Polls the master for role quotas while a new member is waiting for a suitable offer. */
export interface QuotaWatch {
  readonly quotas: QuotaView;
  /** Fetches the quotas if a poll is due. Returns the delay in milliseconds until the next poll. */
  follow(pass: { readonly isPlacing: boolean; readonly signal: AbortSignal }): number;
}

export interface QuotaWatchOptions {
  readonly client: Pick<OperatorClient, 'getRoles'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onChange: () => void;
}

/** The delay before quotas are first fetched. Usually a suitable offer arrives sooner, so no request is needed. */
const FIRST_POLL_MS = 5_000;
const POLL_INTERVAL_MS = 30_000;

export function createQuotaWatch({ client, clock, log, onChange }: QuotaWatchOptions): QuotaWatch {
  let quotas: QuotaView = { kind: 'unknown' };
  /** When the next poll is due, or `null` if no member is waiting for a seat. */
  let dueMs: number | null = null;

  const poll = async (signal: AbortSignal): Promise<void> => {
    try {
      quotas = { kind: 'shown', roles: await client.getRoles(signal) };
    } catch (error) {
      if (signal.aborted) return;
      if (isAccessDenied(error)) quotas = { kind: 'hidden' };
      log.debug('failed to fetch role quotas from the master', { error: describeError(error) });
    }
    onChange();
  };

  return {
    get quotas() {
      return quotas;
    },
    follow: ({ isPlacing, signal }) => {
      if (!isPlacing) {
        [quotas, dueMs] = [{ kind: 'unknown' }, null];
        return Number.POSITIVE_INFINITY;
      }
      const nowMs = clock.monotonicMs();
      dueMs ??= nowMs + FIRST_POLL_MS;
      if (nowMs >= dueMs) {
        dueMs = nowMs + POLL_INTERVAL_MS;
        void poll(signal);
      }
      return dueMs - nowMs;
    },
  };
}
