import {
  createManualMembers,
  kill,
  type ManualMember,
  onMember,
  untilHealthyMember,
} from './manual-members.ts';
import type { TimedCluster } from './timed-cluster.ts';

/** The baseline cluster, which is managed the way an operator would do it manually, but without delays. */
export async function createHandCluster(): Promise<TimedCluster> {
  const { directory, members, createMember, start, grow, close } = await createManualMembers();
  const at = (index: number): ManualMember => members[index] as ManualMember;
  const follower = async (): Promise<number> => {
    const status = await onMember(at(0), (client, signal) => client.status(signal));
    return status.leaderId === status.memberId ? 1 : 0;
  };
  const restart: TimedCluster['etcd'] = async () => {
    const member = at(await follower());
    return async () => {
      await kill(member);
      start(member, 'new');
      await untilHealthyMember(member);
    };
  };
  const replace = async (index: number): Promise<void> => {
    const old = at(index);
    members.splice(index, 1);
    await onMember(at(0), async (client, signal) => {
      const list = await client.members(signal);
      const id = list.find(({ name }) => name === old.name)?.id ?? '';
      await client.memberRemove(id, signal);
    });
    await grow();
  };

  return {
    directory,
    deploy: async () => async () => {
      for (let index = 0; index < 3; index += 1) members.push(await createMember());
      for (const member of members) start(member, 'new');
      await Promise.all(members.map((member) => untilHealthyMember(member)));
    },
    etcd: restart,
    supervisor: restart,
    agent: async () => {
      const index = await follower();
      await kill(at(index));
      return async () => await replace(index);
    },
    close,
  };
}
