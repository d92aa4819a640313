import { type Message, sentences } from '../../base/message.ts';
import {
  type ArtifactPin,
  describeArtifact,
  isSameArtifact,
  readPin,
  sha256Of,
  withImageFailure,
  writePin,
} from '../../protocol/artifact-pin.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Pinned } from '../decision.ts';
import { lacksArtifact } from '../members/failing-launches.ts';
import { clusterVersionOf } from '../members/membership.ts';
import { type Draft, type DraftSeat, freshStatus, type Pass, seatsOf } from '../pass.ts';
import { changesMinor, objectionToVersion } from './etcd-upgrades.ts';
import { optionsOn } from './seat-options.ts';
import { needsFullBackup, objectionToSubstitute } from './upgrade-backup.ts';

/* Each task runs the version recorded for its seat, so upgrading the scheduler does not upgrade the members. */

export interface Launchable {
  readonly run: Pinned;
  /** Why a different version is launched, or `null` if the seat's recorded version is used. */
  readonly instead: string | null;
}

/** Returns the version to launch: `pinned` or a safe substitute. If neither is available, returns the reason. */
export function launchable(
  pass: Pass,
  pinned: Pinned,
  isOnVolume = false,
): Launchable | { readonly objection: Message } {
  const { spec } = pass;
  const current = { artifact: spec.artifact, etcd: pinned.etcd };
  if (isSameArtifact(pinned.artifact, spec.artifact)) return { run: current, instead: null };
  if (hasNeverRun(pass, pinned)) return { run: current, instead: null };
  const pin = readPin(pinned.artifact);
  if (pin.supervisor !== undefined) {
    const mixed = mixedPin(pass, pin);
    if (mixed !== null) return { run: { ...pinned, artifact: writePin(mixed) }, instead: null };
  } else if (pin.source !== null && pin.source.from !== 'scheduler') {
    return { run: { ...pinned, artifact: withImageFailure(pinned.artifact, undefined) }, instead: null };
  } else if (isOnVolume || spec.kept.has(sha256Of(pin) ?? '')) {
    return { run: pinned, instead: null };
  }
  // Older releases did not record where a tarball came from. Like those releases, launch the scheduler's own tarball.
  if (pin.source === null) return { run: current, instead: null };
  const missing = `this scheduler does not have ${describeArtifact(pinned.artifact)}, which the member was running`;
  const objection = objectionToCurrent(pass, pinned);
  if (objection === null) return { run: current, instead: missing };
  const other = describeArtifact(spec.artifact);
  const hint =
    'Find the scheduler that built the missing tarball, and copy artifacts/ from its state directory';
  return {
    objection: sentences`${missing}. The scheduler cannot use ${other} instead: ${objection}. ${hint}`,
  };
}

/** Combines the etcd binary of `pin` with the current supervisor. Returns `null` unless agents can download both. */
export function mixedPin({ spec }: Pass, pin: ArtifactPin): ArtifactPin | null {
  const { id, etcd, source } = pin;
  if (spec.isImageOnly === true || source === null || source.from === 'image') return null;
  if (source.from === 'scheduler' && !spec.kept.has(sha256Of(pin) ?? '')) return null;
  return { id, etcd, source, supervisor: readPin(spec.artifact).id };
}

/** Whether the cluster is new and no member has run `pinned`. If so, a relaunch may use a corrected image or URI. */
export function hasNeverRun(pass: Pass, pinned: Pinned): boolean {
  const { epoch, seats } = pass.record;
  if (epoch.phase !== 'preparing') return false;
  return seats
    .filter((seat) => isSameArtifact(seat.pinned.artifact, pinned.artifact))
    .every((seat) => seat.data === null && freshStatus(pass, seat) === null);
}

/** Returns why the scheduler's configured version may not run in place of `pinned`, or `null` if it may. */
export function objectionToCurrent(pass: Pass, pinned: Pinned): Message | null {
  if (isSameArtifact(pinned.artifact, pass.spec.artifact)) return null;
  const [from, to] = [readPin(pinned.artifact).etcd, readPin(pass.spec.artifact).etcd];
  const step = { from, to, cluster: clusterVersionOf(pass), full: pass.record.upgradeFull, isUpdate: false };
  const allowsUntested = pass.spec.allowsUntestedEtcd;
  return objectionToVersion({ ...step, allowsUntested }) ?? objectionToSubstitute(pass, from, to);
}

/**
 * Chooses the version for a new seat. A replacement inherits the old member's version, unless the rollout failed on
 * that member. Other seats get the cluster's most common version, or the configured version if the cluster is empty.
 */
export function pinnedForSlot(pass: Pass, slot: string): Pinned {
  const { seats, rollout } = pass.record;
  const hasFailed = rollout?.failed?.slot === slot;
  const before = hasFailed ? undefined : seatsOf(pass, slot).at(-1);
  const instead = before === undefined ? null : targetInsteadOfMissing(pass, before);
  if (instead !== null) return instead;
  const others = seats.filter((seat) => seat.slot !== slot);
  const like = before ?? mostCommon(others);
  return like?.pinned ?? { artifact: pass.spec.artifact, etcd: pass.spec.etcd };
}

/** A rollout needs a healthy cluster, so it would wait forever if a member's old version cannot be downloaded. */
function targetInsteadOfMissing(pass: Pass, { pinned, taskEnd }: DraftSeat): Pinned | null {
  const { rollout } = pass.record;
  if (rollout?.scope !== 'all' || rollout.failed !== null || taskEnd === null || !lacksArtifact(taskEnd))
    return null;
  const { artifact } = rollout.target;
  const keepsMinor = !changesMinor(readPin(pinned.artifact).etcd, readPin(artifact).etcd);
  return keepsMinor && objectionToCurrent(pass, pinned) === null ? { ...pinned, artifact } : null;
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
  return (Object.keys({ ...one, ...other }) as (keyof Pinned['etcd'])[]).every(
    (name) => one[name] === other[name],
  );
}

export interface Run {
  readonly pinned: Pinned;
  readonly resources: Seat['resources'];
}

/** If the rollout is restarting the seat's member, returns the new version and resources. Otherwise, returns `null`. */
export function runOfRestartedMember(pass: Pass, seat: DraftSeat): Run | null {
  const { rollout, disruption } = pass.record;
  if (rollout === null || rollout.failed !== null) return null;
  if (disruption?.kind !== 'update' || disruption.seat !== seat.id || disruption.task !== seat.task)
    return null;
  return updatedRun(pass, rollout, seat, optionsOn(seat, rollout.target));
}

/** If the rollout is moving the slot's member, returns the new version and resources. Otherwise, returns `null`. */
export function runOfMovedMember(pass: Pass, slot: string): Run | null {
  const { rollout } = pass.record;
  const old = pass.record.seats.find((seat) => seat.slot === slot && seat.lost?.cause === 'moved');
  if (rollout === null || old === undefined || rollout.step?.seat !== old.id) return null;
  return updatedRun(pass, rollout, old, rollout.target.etcd);
}

function updatedRun(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat, etcd: Pinned['etcd']): Run {
  const { target, scope } = rollout;
  const { cpus, memMb } = target.resources;
  // Keep the old tarball until the pre-upgrade full backup exists, even if the member is already restarting.
  const bringsArtifact = scope === 'all' && !needsFullBackup(pass, rollout, seat);
  return {
    pinned: { artifact: bringsArtifact ? target.artifact : seat.pinned.artifact, etcd },
    resources: { cpus, memMb, diskMb: seat.resources.diskMb },
  };
}
