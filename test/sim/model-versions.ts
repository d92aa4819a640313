import { parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';
import type { DataDirectory } from './model-raft.ts';

/** The etcd version of each member, and the resulting version of each cluster. */
export interface ModelVersions {
  /** Records the etcd version that a member was started with. */
  started(data: DataDirectory, version: string): void;
  ofMember(data: DataDirectory): string;
  /** The lowest minor version of all members, such as `3.5.0`. It only decreases if a downgrade is enabled. */
  ofCluster(data: DataDirectory): string;
  /**
   * Enables a downgrade to the previous minor version, such as `3.5`. Pass `null` to cancel the downgrade.
   * @returns the error code, or `null` on success.
   */
  downgrade(data: DataDirectory, to: string | null): 'downgrade-enabled' | 'no-downgrade' | 'other' | null;
  /** The version for which a downgrade is enabled, such as `3.5.0`. */
  downgradeOf(data: DataDirectory): string | null;
  /** Whether a member may run this version. Versions older than the cluster version are rejected. */
  serves(data: DataDirectory, version: string): boolean;
}

/** The default etcd version, used when the binary's path contains no version. */
export const USUAL_VERSION = '3.6.18';
/** The version for upgrades. */
export const NEXT_VERSION = '3.7.5';

/** In the simulation, the path of an etcd program contains its version. */
export function versionOfProgram(path: string): string {
  return /\/etcd-(\d+\.\d+\.\d+)\/etcd$/.exec(path)?.[1] ?? USUAL_VERSION;
}

export function createModelVersions(): ModelVersions {
  const members = new Map<string, string>();
  const clusters = new Map<string, number>();
  /** Cluster ID → the minor version for which a downgrade is enabled. */
  const downgrades = new Map<string, number>();
  const ofMember = (clusterId: string, memberId: string): string =>
    members.get(`${clusterId}/${memberId}`) ?? USUAL_VERSION;
  const minorOf = (version: string): number => parseEtcdVersion(`etcd Version: ${version}`).minor;

  const clusterMinor = ({ clusterId, members: listed }: DataDirectory): number => {
    const minors = [...listed.keys()].map((id) => minorOf(ofMember(clusterId, id)));
    const target = downgrades.get(clusterId);
    if (target !== undefined) {
      // etcd ends the downgrade automatically once every member runs the target version.
      if (minors.every((minor) => minor === target)) downgrades.delete(clusterId);
      clusters.set(clusterId, target);
      return target;
    }
    const minor = Math.max(clusters.get(clusterId) ?? 0, Math.min(...minors, Number.MAX_SAFE_INTEGER));
    if (minors.length > 0) clusters.set(clusterId, minor);
    return minor;
  };

  return {
    started: ({ clusterId, memberId }, version) => void members.set(`${clusterId}/${memberId}`, version),
    ofMember: ({ clusterId, memberId }) => ofMember(clusterId, memberId),
    ofCluster: (data) => `3.${clusterMinor(data)}.0`,
    downgrade: (data, to) => {
      const { clusterId } = data;
      const minor = clusterMinor(data);
      const isEnabled = downgrades.has(clusterId);
      if (to === null) {
        downgrades.delete(clusterId);
        return isEnabled ? null : 'no-downgrade';
      }
      if (isEnabled) return 'downgrade-enabled';
      const target = Number(to.split('.')[1]);
      if (target !== minor - 1) return 'other';
      downgrades.set(clusterId, target);
      return null;
    },
    downgradeOf: ({ clusterId }) => {
      const target = downgrades.get(clusterId);
      return target === undefined ? null : `3.${target}.0`;
    },
    serves: ({ clusterId }, version) => minorOf(version) >= (clusters.get(clusterId) ?? 0),
  };
}
