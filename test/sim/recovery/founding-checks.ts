import { isDeepStrictEqual } from 'node:util';
import type { DraftJob } from '../../../src/member/recovery/recovery-disk.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { DataDirectory } from '../model-raft.ts';
import type { KeyStore } from '../model-store.ts';

/** Checks invariant S5 for restored epochs: one token per attempt, identical drafts, and one start per founder. */
export interface FoundingChecks {
  drafted(job: DraftJob, data: DataDirectory): void;
  /** Called when a draft becomes a member's data. */
  adopted(data: DataDirectory): void;
  /** Called with every stored record. */
  recordStored(record: ClusterRecord): void;
  /** Checks the drafts of an epoch that was just stored, and returns their data. */
  founded(clusterId: string): KeyStore | null;
}

export function createFoundingChecks(onViolation: (text: string) => void): FoundingChecks {
  /** Token → the epoch and data file that it was first used for. */
  const tokens = new Map<string, string>();
  /** Cluster ID → member ID → the member's latest draft. */
  const drafts = new Map<string, Map<string, DataDirectory>>();
  const storedClusters = new Set<string>();
  const adopted = new Set<string>();
  const violate = (text: string) => onViolation(`S5 violated: ${text}`);

  return {
    drafted: ({ token, epoch, sha256, members }, data) => {
      const use = `epoch ${epoch} with file ${sha256} on ${members.map(({ peerUrl }) => peerUrl).toSorted()}`;
      const first = tokens.get(token) ?? use;
      if (first !== use) violate(`the token ${token} is used for ${first}, and again for ${use}`);
      tokens.set(token, first);
      drafts.set(data.clusterId, (drafts.get(data.clusterId) ?? new Map()).set(data.memberId, data));
    },
    adopted: ({ clusterId, memberId }) => {
      if (!storedClusters.has(clusterId)) violate(`${memberId} takes its draft before the epoch is stored`);
      if (adopted.has(memberId)) violate(`${memberId} is given a second copy of its initial data`);
      adopted.add(memberId);
    },
    recordStored: ({ epoch: { token, number, clusterId } }) => {
      if (clusterId === null) return;
      storedClusters.add(clusterId);
      if (!tokens.has(token)) tokens.set(token, `epoch ${number}`);
    },
    founded: (clusterId) => {
      const founders = [...(drafts.get(clusterId)?.values() ?? [])];
      const [first] = founders;
      if (founders.length !== first?.members.size) {
        violate(`cluster ${clusterId} is stored before all its founders have a draft`);
        return null;
      }
      const other = founders.find(({ store }) => !isDeepStrictEqual(store, first.store));
      if (other !== undefined)
        violate(`the founders ${first.memberId} and ${other.memberId} have different data`);
      return structuredClone(first.store);
    },
  };
}
