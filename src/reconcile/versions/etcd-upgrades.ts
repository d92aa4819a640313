import { command, joinMessages, type Message, option, sentences } from '../../base/message.ts';
import { type EtcdVersion, objectionToUsing, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { UpgradeFull } from '../../protocol/record/cluster-record.ts';

/**
 * Rules for changing a member's etcd version. etcd is upgraded one minor version at a time. The cluster version rises
 * once every member runs the new version. After that, a downgrade must be enabled before any member is rolled back.
 */

/**
 * The minimum patch release to upgrade from, keyed by target minor version. For example, an upgrade to 3.6 must start
 * from 3.5.26 or later.
 */
const OLDEST_PATCH_BELOW: Readonly<Record<number, { readonly patch: number; readonly why: string }>> = {
  6: { patch: 26, why: 'removed members may reappear' },
  7: { patch: 11, why: 'etcd does not promise a working cluster' },
};

/** The first etcd 3.4 patch release that can join a 3.5 cluster. */
const MIN_3_4_DOWNGRADE_PATCH = 32;

/** Whether etcd supports a rolling downgrade from version `cluster` to version `to`. */
function canDowngrade(cluster: EtcdVersion, to: EtcdVersion): boolean {
  if (to.minor !== cluster.minor - 1) return false;
  return cluster.minor > 5 || (cluster.minor === 5 && to.patch >= MIN_3_4_DOWNGRADE_PATCH);
}

/** Whether `to` has a higher minor version than `from`. Returns `false` if either version is unknown. */
export function isMinorUpgrade(from: string | null, to: string | null): boolean {
  const [old, next] = [readEtcdVersion(from), readEtcdVersion(to)];
  return old !== null && next !== null && old.major === next.major && old.minor < next.minor;
}

/** Whether the minor versions differ. Returns `false` if either version is unknown. */
export function changesMinor(from: string | null, to: string | null): boolean {
  return isMinorUpgrade(from, to) || isMinorUpgrade(to, from);
}

export interface EtcdStep {
  /** The etcd version that the member runs or last ran, or `null` if unknown. */
  readonly from: string | null;
  /** The target etcd version, or `null` if unknown. */
  readonly to: string | null;
  /** etcd's cluster version, such as `3.5.0`. If `null`, the cluster version is assumed to equal `from`. */
  readonly cluster: string | null;
  /** The full backup taken before the upgrade, or `null` if there is none. */
  readonly full: UpgradeFull | null;
  /** Whether the change is part of a rollout. Only a rollout can prepare the cluster for a downgrade. */
  readonly isUpdate: boolean;
  readonly allowsUntested?: boolean | undefined;
}

/** Returns why the version change is not allowed and what to do instead, or `null` if it is allowed. */
export function objectionToVersion(step: EtcdStep): Message | null {
  const [from, to] = [readEtcdVersion(step.from), readEtcdVersion(step.to)];
  if (to === null) {
    return sentences`the etcd version in the tarball is unknown; specify it with ${option('--artifact-etcd-version')}`;
  }
  const refusal = objectionToUsing(step.to, step.allowsUntested);
  // Allow a buggy or untested etcd version if the member already runs it, so that etcd-mesos itself can still be updated.
  if (refusal !== null && step.to !== step.from) return refusal;
  if (from === null) return null;
  const cluster = readEtcdVersion(step.cluster) ?? from;
  const name = (minor: number): string => `${to.major}.${minor}`;
  if (to.major !== from.major)
    return `etcd cannot be updated from ${step.from} to ${step.to} because the major versions differ`;
  if (to.minor < cluster.minor) {
    if (step.isUpdate && canDowngrade(cluster, to)) return null;
    if (step.isUpdate && to.minor < cluster.minor - 1) {
      return `etcd must be downgraded one minor version at a time; first downgrade to ${name(cluster.minor - 1)}`;
    }
    const other =
      to.minor === 4
        ? `. Alternatively, use etcd ${name(4)}.${MIN_3_4_DOWNGRADE_PATCH} or later, which can read the existing data`
        : '';
    return joinMessages([
      `the cluster version is already ${name(cluster.minor)}, which etcd ${step.to} does not support. `,
      sentences`To downgrade, restore a pre-upgrade backup with the older etcd version${restoreHint(step.full, to)}${other}`,
    ]);
  }
  if (to.minor > from.minor + 1) {
    return `etcd must be upgraded one minor version at a time: first to ${name(from.minor + 1)}, then to ${step.to}`;
  }
  if (to.minor > cluster.minor + 1) {
    return `the cluster version is still ${name(cluster.minor)}; all members must first run ${name(cluster.minor + 1)}`;
  }
  const floor = OLDEST_PATCH_BELOW[to.minor];
  if (floor !== undefined && to.minor === from.minor + 1 && from.patch < floor.patch) {
    const least = `${name(from.minor)}.${floor.patch}`;
    return (
      `${floor.why} after an upgrade from ${step.from} to ${step.to}; ` +
      `first upgrade to ${least} or a later ${name(from.minor)} release`
    );
  }
  return null;
}

function restoreHint(full: UpgradeFull | null, to: EtcdVersion): Message {
  if (full === null || readEtcdVersion(full.etcd)?.minor !== to.minor) return '';
  return sentences`: ${command('restore --to', new Date(full.atMs).toISOString())} (the full backup of etcd ${full.etcd})`;
}
