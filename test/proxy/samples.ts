import type { EndpointView, ViewMember } from '../../src/protocol/api/endpoint-view.ts';
import type { MemberReport } from '../../src/proxy/members/member-report.ts';

/** A member on the host `name`. */
export function viewMember(name: string, changes: Partial<ViewMember> = {}): ViewMember {
  const urls = { client: `http://${name}:2379`, supervisor: `http://${name}:2381` };
  return { slot: name, seat: `seat-${name}`, ...urls, zone: null, draining: false, ...changes };
}

/** Unless it is given, the cluster ID is `c` followed by the epoch. */
export function viewOf(
  members: readonly (string | ViewMember)[],
  changes: Partial<EndpointView> = {},
): EndpointView {
  return {
    ...{ framework: 'etcd', cluster: 'ours', epoch: 1, clusterId: `c${changes.epoch ?? 1}` },
    ...{ generation: 1, counter: 1, scheduler: null, zookeeper: null },
    members: members.map((member) => (typeof member === 'string' ? viewMember(member) : member)),
    ...changes,
  };
}

export function reportOf(name: string, changes: Partial<MemberReport> = {}): MemberReport {
  return {
    ...{ cluster: 'ours', slot: name, seat: `seat-${name}`, epoch: 1, clusterId: `c${changes.epoch ?? 1}` },
    ...{ revision: 1n, health: 'quorum', ageMs: 0 },
    ...{ raft: null, sequence: null, handover: null },
    reads: {
      process: name,
      isBusy: false,
      passAgeMs: (changes.health ?? 'quorum') === 'quorum' ? 0 : null,
      appliedIndex: '1',
    },
    ...changes,
  };
}
