import { describeArtifact, isSameArtifact, readPin, sha256Of } from '../../protocol/artifact-pin.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Pinned } from '../decision.ts';
import { clusterVersionOf } from '../members/membership.ts';
import { type Draft, type DraftSeat, type Pass, seatsOf } from '../pass.ts';
import { objectionToVersion } from './etcd-upgrades.ts';
import { lacksFull, objectionToSubstitute } from './upgrade-backup.ts';

/*
 * What tasks are launched with: the version that is pinned to their seat. A newer scheduler does not update members by
 * itself; a roll-out does.
 */

export interface Launchable {
  readonly run: Pinned;
  /** Why it is not the pinned version; `null`: it is. */
  readonly instead: string | null;
}

/** What can be launched for a pinned version, or why nothing can. */
export function launchable(pass: Pass, pinned: Pinned): Launchable | { readonly objection: string } {
  const { spec } = pass;
  const present = { artifact: spec.artifact, etcd: pinned.etcd };
  if (isSameArtifact(pinned.artifact, spec.artifact)) return { run: present, instead: null };
  const pin = readPin(pinned.artifact);
  if (pin.source !== null && pin.source.from !== 'scheduler') return { run: pinned, instead: null };
  if (spec.kept.has(sha256Of(pin) ?? '')) return { run: pinned, instead: null };
  // Earlier releases launched what they had, and did not record what that was.
  if (pin.source === null) return { run: present, instead: null };
  const missing = `this scheduler does not have ${describeArtifact(pinned.artifact)}, which its member ran`;
  const { etcd } = readPin(spec.artifact);
  const step = {
    from: pin.etcd,
    to: etcd,
    cluster: clusterVersionOf(pass),
    full: pass.record.upgradeFull,
    isUpdate: false,
  };
  const objection = objectionToVersion(step) ?? objectionToSubstitute(pass, pin.etcd, etcd);
  if (objection === null) return { run: present, instead: missing };
  const other = describeArtifact(spec.artifact);
  const cure = 'copy the directory artifacts of the state directory from the machine that packed it';
  return { objection: `${missing}, and ${other} may not take its place: ${objection}; ${cure}` };
}

/**
 * The version for a new seat of a slot: that of the slot's member, unless an update failed there; or else that of most
 * other members; or else the present one.
 */
export function pinnedForSlot(pass: Pass, slot: string): Pinned {
  const { seats, rollout } = pass.record;
  const hasFailed = rollout?.failed?.slot === slot;
  const before = hasFailed ? undefined : seatsOf(pass, slot).at(-1);
  const others = seats.filter((seat) => seat.slot !== slot);
  const like = before ?? mostCommon(others);
  return like?.pinned ?? { artifact: pass.spec.artifact, etcd: pass.spec.etcd };
}

function mostCommon(seats: readonly DraftSeat[]): DraftSeat | undefined {
  const like = (seat: DraftSeat): number =>
    seats.filter((other) => isSamePinned(other.pinned, seat.pinned)).length;
  return seats.toSorted((one, other) => like(other) - like(one))[0];
}

export function isSamePinned(one: Pinned, other: Pinned): boolean {
  return isSameArtifact(one.artifact, other.artifact) && isSameOptions(one.etcd, other.etcd);
}

export function isSameOptions(one: Pinned['etcd'], other: Pinned['etcd']): boolean {
  return (Object.keys(one) as (keyof Pinned['etcd'])[]).every((name) => one[name] === other[name]);
}

export interface Run {
  readonly pinned: Pinned;
  readonly resources: Seat['resources'];
}

/** What the next task of a seat is launched with: what it has, or what the roll-out that has ended its task brings. */
export function nextRunOf(pass: Pass, seat: DraftSeat): Run {
  const { rollout, disruption } = pass.record;
  const same = { pinned: seat.pinned, resources: seat.resources };
  if (rollout === null || rollout.failed !== null) return same;
  if (disruption?.kind !== 'update' || disruption.seat !== seat.id || disruption.task !== seat.task)
    return same;
  return updatedRun(pass, rollout, seat);
}

/** The same for a new seat of a slot, if the roll-out moves its member; `null`: it does not. */
export function runOfMovedMember(pass: Pass, slot: string): Run | null {
  const { rollout } = pass.record;
  const old = pass.record.seats.find((seat) => seat.slot === slot && seat.lost?.cause === 'moved');
  if (rollout === null || old === undefined || rollout.step?.seat !== old.id) return null;
  return updatedRun(pass, rollout, old);
}

function updatedRun(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): Run {
  const { target, scope } = rollout;
  const { cpus, memMb } = target.resources;
  // The command for another artifact may arrive while a member is down only for its options.
  const bringsArtifact = scope === 'all' && !lacksFull(pass, rollout, seat);
  return {
    pinned: { artifact: bringsArtifact ? target.artifact : seat.pinned.artifact, etcd: target.etcd },
    resources: { cpus, memMb, diskMb: seat.resources.diskMb },
  };
}
