import { describeArtifact, isSameArtifact } from '../../protocol/artifact-pin.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout, Target } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { waitsForRoom } from '../in-service.ts';
import type { Spec } from '../observation.ts';
import { type Pass, slotsOf, viewOf } from '../pass.ts';
import { isSameOptions } from '../versions/artifacts.ts';
import { optionsOn } from '../versions/seat-options.ts';

/* Compares seats with the configured tarball, etcd options, resources and user. */

export type RolloutScope = Rollout['scope'];

export function targetOf({ artifact, etcd, resources }: Spec, { user }: Pick<ClusterRecord, 'user'>): Target {
  return { artifact, etcd, resources, ...(user === undefined ? {} : { user }) };
}

export interface Difference {
  readonly artifact: boolean;
  /** Whether the member lacks options that it can have on this seat. */
  readonly options: boolean;
  /** Whether the seat's CPUs or memory differ from the target. The seat can be resized if its agent has room. */
  readonly share: boolean;
  /** Whether the volume is too small, in which case the member needs a new seat. Oversized volumes are kept. */
  readonly disk: boolean;
  /** Whether the seat has another user, in which case the member needs a new seat too. */
  readonly user: boolean;
}

export function differenceOf(seat: Seat, target: Target): Difference {
  const { cpus, memMb, diskMb } = target.resources;
  return {
    artifact: !isSameArtifact(seat.pinned.artifact, target.artifact),
    options: !isSameOptions(optionsOn(seat, target), seat.pinned.etcd),
    share: !isSameAmount(seat.resources.cpus, cpus) || !isSameAmount(seat.resources.memMb, memMb),
    disk: seat.resources.diskMb < diskMb && !isSameAmount(seat.resources.diskMb, diskMb),
    user: seat.user !== target.user,
  };
}

/** Compares amounts with a precision of three decimal places, as Mesos does. */
function isSameAmount(one: number, other: number): boolean {
  return Math.round(one * 1000) === Math.round(other * 1000);
}

export function isBehind(seat: Seat, target: Target, scope: RolloutScope): boolean {
  const { artifact, options, share, disk, user } = differenceOf(seat, target);
  return options || share || disk || user || (artifact && scope === 'all');
}

export function seatsToUpdate(record: ClusterRecord, target: Target, scope: RolloutScope): readonly Seat[] {
  const slots = slotsOf(record);
  return record.seats.filter(
    (seat) =>
      slots.includes(seat.slot) &&
      (seat.lost === null || waitsForRoom(record, seat)) &&
      isBehind(seat, target, scope),
  );
}

export const stepName = (slot: string): string => `${slot}:[server]`;

/** Returns the operator's request to skip updating this slot, if there is one. */
export function forcedStep(
  { plans }: ClusterRecord,
  slot: string,
): ClusterRecord['plans']['forced'][number] | undefined {
  return plans.forced.find(({ plan, step }) => plan === 'update' && step === stepName(slot));
}

export function isSameTarget(one: Target, other: Target): boolean {
  const { resources: left } = one;
  const { resources: right } = other;
  return (
    isSameArtifact(one.artifact, other.artifact) &&
    isSameOptions(one.etcd, other.etcd) &&
    one.user === other.user &&
    (['cpus', 'memMb', 'diskMb'] as const).every((name) => isSameAmount(left[name], right[name]))
  );
}

/** Returns a human-readable summary of the changes that the update makes to this seat. */
export function describeUpdate(
  pass: Pass | null,
  seat: Seat,
  { target, scope }: Pick<Rollout, 'target' | 'scope'>,
): string {
  const { artifact, options, share, disk, user } = differenceOf(seat, target);
  const parts: string[] = [];
  if (artifact && scope === 'all') {
    // A supervisor reports its build as `VERSION+ID`.
    const release = pass === null ? undefined : viewOf(pass, seat)?.status?.build.split('+')[0];
    const before = describeSoftware(seat.pinned.artifact, release);
    parts.push(`${before} becomes ${describeSoftware(target.artifact, pass?.spec.release)}`);
  }
  if (options) parts.push('changed etcd options');
  if (share || disk) parts.push('changed resources');
  if (user) parts.push('changed user');
  return parts.length === 0 ? 'the update' : parts.join(', ');
}

function describeSoftware(artifact: string, release: string | undefined): string {
  const software = describeArtifact(artifact);
  return release === undefined ? software : `etcd-mesos ${release} with ${software}`;
}
