import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import {
  type MemberTls,
  renewalMarkOf,
  servesPlain,
  servesTls,
  type TlsSetup,
  type TlsStage,
} from '../../protocol/tls/member-tls.ts';
import { type Draft, type DraftSeat, everySeatOf, freshStatus, type Pass } from '../pass.ts';
import { tendAuthorities } from './authorities.ts';
import { grantCertificates } from './certificates.ts';
import { takeRenewals } from './renewal.ts';
import { awaitsStart, baseStageOf, boundSeats, isBound, rankOf, setupAt, storedOn } from './setups.ts';

/* Decides whether the cluster uses TLS, and gives every seat a setup that needs no restart. */

export function newTlsRecord(keepsOldScheme: boolean): Draft<TlsRecord> {
  return {
    wanted: 'required',
    keepsOldScheme,
    revision: 1,
    authorities: [],
    signer: null,
    wantsAuthority: true,
    dropsOld: false,
    issued: [],
    inheritedRevocations: [],
    change: null,
  };
}

/** Everything that needs no restart. */
export function tendTls(pass: Pass): void {
  learnFromVolumes(pass);
  followTlsOption(pass);
  const { tls } = pass.record;
  if (tls === undefined) return;
  // A member that has returned knows better than the archive.
  if (boundSeats(pass).length > 0) delete tls.archivedAtMs;
  tendAuthorities(pass, tls);
  takeRenewals(pass, tls);
  assignSetups(pass, tls);
  grantCertificates(pass, tls);
}

/** The member gets the setup when its etcd next starts. */
export function changeSetup({ tls }: DraftSeat, setup: TlsSetup | undefined): void {
  if (tls !== undefined) Object.assign(tls, setup);
}

/** An open cluster stores nothing about TLS. The setups of seats that have left go too. */
export function forgetTls(pass: Pass): void {
  delete pass.record.tls;
  for (const seat of everySeatOf(pass)) delete seat.tls;
}

/** `--tls=required` closes a cluster. Its absence opens none, because the option may only have been forgotten. */
export function followTlsOption(pass: Pass): void {
  const { record, spec } = pass;
  if (spec.tls?.isRequired !== true || record.tls?.wanted === 'required') return;
  const { epoch, recovery } = record;
  // A recovery that has no old members creates the cluster. Its peer URLs are fixed once it writes the drafts.
  const mayBegin =
    recovery === null
      ? epoch.phase === 'preparing' || epoch.phase === 'formed'
      : recovery.members.length === 0 && recovery.step !== 'write-drafts' && epoch.phase !== 'adopting';
  if (mayBegin) want(pass, 'required');
}

/** Starts a switch. The old scheme is kept only if clients can rely on it, so not in a cluster that is yet to start. */
export function want(pass: Pass, wanted: TlsRecord['wanted']): void {
  const members = pass.record.seats.filter((seat) => isBound(pass, seat));
  const keepsOldScheme = members.length > 0 && members.every(wanted === 'required' ? servesPlain : servesTls);
  pass.record.tls ??= newTlsRecord(keepsOldScheme);
  Object.assign(pass.record.tls, { wanted, keepsOldScheme });
}

/**
 * Takes the TLS state from the volumes if they know more than the record, which is then new or an old copy. Otherwise,
 * such a record would open a closed cluster, or bring back a revoked certificate.
 */
export function learnFromVolumes(pass: Pass): void {
  const { record } = pass;
  const isOn = ({ setup }: MemberTls): number => (setup.stage === 'open' ? 0 : 1);
  const [newest] = record.seats
    .flatMap((seat) => storedByMember(pass, seat) ?? [])
    .filter(({ revision }) => revision > (record.tls?.revision ?? 0))
    .toSorted((one, other) => other.revision - one.revision || isOn(other) - isOn(one));
  if (newest === undefined || (record.tls === undefined && newest.grant === null)) return;
  const { revision, setup, authorities, grant, revoked } = newest;
  for (const seat of record.seats) delete seat.tls;
  // If the last delivery was of the stage `open`, an operator has switched TLS off since.
  record.tls = { ...(record.tls ?? newTlsRecord(true)), revision, wanted: 'off', keepsOldScheme: false };
  if (grant === null) return;
  Object.assign(record.tls, {
    wanted: 'required',
    keepsOldScheme: setup.stage !== 'closed',
    authorities: structuredClone(authorities),
    signer: { id: grant.authority, sinceMs: pass.seen.wallMs },
    wantsAuthority: false,
    dropsOld: false,
    inheritedRevocations: [...revoked],
  } satisfies Partial<TlsRecord>);
}

/** Returns what the volume holds, unless it is not that of a current member. */
function storedByMember(pass: Pass, seat: DraftSeat): MemberTls | null {
  const stored = storedOn(pass, seat);
  if (stored === null || seat.lost !== null || !isBound(pass, seat)) return null;
  const epochOf = (one: DraftSeat): number => freshStatus(pass, one)?.identity?.epoch ?? 0;
  const newest = Math.max(pass.record.epoch.number, ...pass.record.seats.map(epochOf));
  return epochOf(seat) >= newest ? stored : null;
}

function assignSetups(pass: Pass, tls: Draft<TlsRecord>): void {
  for (const seat of pass.record.seats) if (seat.tls === undefined) readSetup(pass, tls, seat);
  const base = baseStageOf(pass, tls);
  for (const seat of everySeatOf(pass)) {
    const stage = stageWithoutRestart(pass, seat, base);
    if (stage !== null) seat.tls = { key: null, grant: null, ...seat.tls, ...setupAt(tls, stage) };
  }
}

/** Returns the seat's stage if its setup may be overwritten now, and `null` otherwise. */
function stageWithoutRestart(pass: Pass, seat: DraftSeat, base: TlsStage): TlsStage | null {
  const { recovery, epoch } = pass.record;
  // The drafts of a recovery contain the peer URLs.
  if (!isBound(pass, seat)) return recovery === null ? base : (seat.tls?.stage ?? base);
  if (seat.tls !== undefined) return awaitsStart(pass, seat) ? seat.tls.stage : null;
  // The volume has no TLS state. During an adoption, the other volumes may yet show that it has lost it.
  if (freshStatus(pass, seat) === null || (epoch.phase === 'adopting' && base === 'open')) return null;
  return awaitsStart(pass, seat) && rankOf(base) > rankOf('clients') ? base : 'open';
}

function readSetup(pass: Pass, tls: Draft<TlsRecord>, seat: DraftSeat): void {
  const stored = storedByMember(pass, seat);
  if (stored === null) return;
  const { setup, grant } = stored;
  const trusted = setup.trusted.filter((entry) =>
    tls.authorities.some((one) => entry === one.id || entry === renewalMarkOf(one)),
  );
  seat.tls = { stage: setup.stage, trusted, key: null, grant: structuredClone(grant) };
  if (setup.stage === 'closed' && tls.wanted === 'required') tls.keepsOldScheme = false;
}
