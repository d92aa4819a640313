import { YEAR_MS } from '../../base/duration.ts';
import type { OrderBody } from '../../protocol/orders.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { SeatTls, TlsRecord } from '../../protocol/record/tls-record.ts';
import { revokedSerials } from '../../protocol/tls/issued.ts';
import { type Grant, type MemberTls, servesTls } from '../../protocol/tls/member-tls.ts';
import { type Times, timesOf } from '../clocks.ts';
import type { Action } from '../decision.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  evidenceOf,
  type Facts,
  freshStatus,
  nameOf,
  type Pass,
  wakeWithin,
} from '../pass.ts';
import { canSign } from './authorities.ts';
import { isSameSetup, OPEN, setupOf, storedOn } from './setups.ts';

/*
 * Keeps the TLS state on every volume equal to the one that the record implies. Nothing here depends on etcd, on a
 * quorum or on a valid certificate, so it also works when everything has expired.
 */

/** Certificates are backdated by more than this, so a clock that was set back by less does not invalidate them. */
const CLOCK_SLACK_MS = 600_000;

function supervisedSeats({ record }: Pass): DraftSeat[] {
  return [...record.seats, ...record.oldDisks.map(({ seat }) => seat)];
}

/** Pins the members' keys, and decides on first and renewed certificates. */
export function grantCertificates(pass: Pass, { signer }: TlsRecord): void {
  const times = timesOf(pass.seen);
  const lifetimeMs = pass.spec.tls?.lifetimeMs ?? YEAR_MS;
  for (const seat of supervisedSeats(pass)) {
    const { tls } = seat;
    const publicKey = tls === undefined ? null : pinKey(pass, seat, tls);
    if (tls === undefined || publicKey === null) continue;
    if (!servesTls(seat) || tls.grant?.publicKey !== publicKey) tls.grant = null;
    if (signer === null || !canSign(pass, signer.id) || !tls.trusted.includes(signer.id)) continue;
    if (tls.grant?.authority !== signer.id || dueInMs(tls.grant, times, lifetimeMs) <= 0)
      tls.grant = {
        authority: signer.id,
        publicKey,
        issuedAtMs: times.earliestMs,
        notAfterMs: times.latestMs + lifetimeMs,
      };
    wakeWithin(pass, Math.ceil(dueInMs(tls.grant, times, lifetimeMs)));
  }
}

/** A supervisor exits well within this time if another program has taken its port. */
const OTHER_KEY_MS = 10_000;

/** Returns the key of the seat's task, or `null` until it is known. A relaunched task normally has the old key. */
function pinKey(pass: Pass, seat: DraftSeat, tls: Draft<SeatTls>): string | null {
  const { task } = seat;
  const status = freshStatus(pass, seat);
  const shown = status?.tls?.publicKey;
  const waitedMs = tls.otherKeyMs ?? 0;
  delete tls.otherKeyMs;
  if (shown === undefined) return null;
  if (tls.key?.task === task) return tls.key.publicKey;
  const isOther = shown !== (tls.grant?.publicKey ?? shown);
  // A supervisor that cannot open its volume shows a makeshift key. The one with a certificate may still be there (E7).
  if (isOther && status?.phase === 'failed' && status.dataProblem === null) return null;
  if (isOther && waitedMs < OTHER_KEY_MS) {
    const evidence = evidenceOf(pass, task);
    if (evidence?.kind === 'alive' && evidence.state === 'TASK_RUNNING')
      tls.otherKeyMs = waitedMs + pass.seen.elapsedMs;
    wakeWithin(pass, 1000);
    return null;
  }
  tls.key = { publicKey: shown, task };
  return shown;
}

function dueInMs(
  { issuedAtMs, notAfterMs }: Grant,
  { earliestMs, latestMs }: Times,
  lifetimeMs: number,
): number {
  if (earliestMs < issuedAtMs - CLOCK_SLACK_MS) return 0;
  const thirdMs = Math.min(lifetimeMs, notAfterMs - issuedAtMs) / 3;
  return Math.min(issuedAtMs + thirdMs - earliestMs, notAfterMs - 2 * thirdMs - latestMs);
}

/** Returns the state that the seat's volume should hold, or `null` if it cannot be put together yet. */
function stateOf({ tls }: ClusterRecord, seat: Seat): MemberTls | null {
  const revision = tls?.revision ?? 0;
  if (tls !== undefined && seat.tls === undefined) return null;
  if (tls === undefined || !servesTls(seat))
    return { revision, setup: OPEN, authorities: [], grant: null, revoked: [] };
  const setup = setupOf(seat);
  const grant = seat.tls?.grant ?? null;
  const authorities = tls.authorities.filter(({ id }) => setup.trusted.includes(id));
  if (grant === null || authorities.length === 0) return null;
  const revoked = [...new Set([...tls.inheritedRevocations, ...revokedSerials(tls.issued)])].sort();
  return { revision, setup, authorities, grant, revoked };
}

/** Compares everything that the revision counts, which is all but the certificates. */
function isSamePolicy(one: MemberTls, other: MemberTls): boolean {
  return isSameSetup(one.setup, other.setup) && one.revoked.join() === other.revoked.join();
}

function isStored(stored: MemberTls | null, state: MemberTls): boolean {
  if (state.setup.stage === 'open') return stored === null || stored.setup.stage === 'open';
  if (stored === null || stored.revision !== state.revision || !isSamePolicy(stored, state)) return false;
  return (['authority', 'publicKey', 'issuedAtMs'] as const).every(
    (field) => stored.grant?.[field] === state.grant?.[field],
  );
}

/** Whether the seat's volume holds the state that the record implies. */
export function isDelivered(facts: Facts, seat: Seat): boolean {
  const state = stateOf(facts.record, seat);
  return state !== null && isStored(storedOn(facts, seat), state);
}

export function deliverStates(pass: Pass, hasQuorum: boolean): void {
  const { record } = pass;
  // Until the current members are known, a record without TLS may be that of a cluster that was closed later.
  if (
    record.tls === undefined &&
    !hasQuorum &&
    record.recovery === null &&
    record.epoch.phase !== 'preparing'
  )
    return;
  const seats = supervisedSeats(pass).filter((seat) => freshStatus(pass, seat)?.tls !== undefined);
  if (record.tls !== undefined) countChanges(pass, record.tls, seats);
  for (const seat of seats) {
    const state = stateOf(record, seat);
    const stored = storedOn(pass, seat);
    if (state === null || isStored(stored, state)) continue;
    if (state.grant !== null && seat.tls?.key?.task !== seat.task) continue;
    pass.deliveries.push(structuredClone({ seat, state, reason: reasonFor(stored, state) }));
    wakeWithin(pass, BUSY_WAKE_MS);
  }
}

/** No two different policies reach a volume under the same revision. */
function countChanges(pass: Pass, tls: Draft<TlsRecord>, seats: readonly DraftSeat[]): void {
  for (const seat of seats) {
    const [stored, state] = [storedOn(pass, seat), stateOf(pass.record, seat)];
    if (stored === null || state === null || stored.revision < tls.revision) continue;
    tls.revision = stored.revision + (isSamePolicy(stored, state) ? 0 : 1);
  }
}

function reasonFor(stored: MemberTls | null, state: MemberTls): string {
  if (stored === null) return 'the member has no certificates yet';
  if (!isSameSetup(stored.setup, state.setup)) return 'the member’s TLS setup has changed';
  if (!isSamePolicy(stored, state)) return 'the list of revoked certificates has changed';
  return stored.grant?.issuedAtMs === state.grant?.issuedAtMs
    ? 'the cluster’s TLS state has changed'
    : 'the member’s certificates are due for renewal';
}

/** Whether the order makes a member, starts an etcd or moves data. Reading a log does none of that. */
function needsSetup(body: OrderBody): boolean {
  if (body.kind === 'run-job') return body.args.job.kind !== 'read-log';
  return body.kind === 'prepare' || body.kind === 'start' || body.kind === 'start-draft';
}

/** Withholds such orders until the volume has its TLS state, so that a closed cluster is never open for a moment. */
export function withoutEarlyStarts(pass: Pass, actions: readonly Action[]): Action[] {
  return actions.filter((action) => {
    if (action.kind !== 'order' || !needsSetup(action.body) || isDelivered(pass, action.seat)) return true;
    const { seat } = action;
    block(
      pass,
      'tls-waits',
      seat.slot,
      `${nameOf(seat)} cannot start, because it has not got its certificates yet`,
    );
    return false;
  });
}
