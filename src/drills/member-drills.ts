import type { PublishedMember } from '../protocol/api/view.ts';
import type { Drill, Scene } from './drill.ts';
import { withClient } from './drill-client.ts';
import { DrillError } from './drill-error.ts';
import type { CopyFaults, Faults } from './drill-site.ts';

/* The drills in which the cluster keeps its quorum, or gets it back without a recovery. No write may be lost. */

const ELECTION = 'Writes stop until a new leader is elected.';
const ONE_LESS = 'Until the member is back, the cluster can lose one member fewer.';
const FILLER_BYTES = 512 * 1024;

export function aFollower({ followers }: Scene<Faults>): PublishedMember {
  const follower = followers.at(-1);
  if (follower === undefined) throw new DrillError('no-target', 'the cluster has no follower');
  return follower;
}

export async function killEtcd(scene: Scene<Faults>, member: PublishedMember): Promise<void> {
  await scene.strike(`sent SIGKILL to the etcd process of ${member.slot}`, [member], () =>
    scene.faults.killEtcd(member, scene.signal),
  );
}

export async function killSupervisor(scene: Scene<Faults>, member: PublishedMember): Promise<void> {
  await scene.strike(`sent SIGKILL to the supervisor of ${member.slot}`, [member], () =>
    scene.faults.killSupervisor(member, scene.signal),
  );
}

export async function loseHost(scene: Scene<CopyFaults>, member: PublishedMember): Promise<void> {
  const { faults, signal } = scene;
  const description = `killed ${member.hostname} and its tasks, wiped its data and marked it gone`;
  await scene.strike(description, [member], () => faults.freezeHosts([member], signal));
  await faults.powerOff([member], signal);
  await faults.destroy([member], signal);
  scene.afterRepair(() => faults.reinstall([member], signal));
}

/** The drills that may also run on the live cluster. */
export const SAFE_DRILLS: readonly Drill<Faults>[] = [
  {
    name: 'kill-follower',
    breaks: 'Kills the etcd process of a follower.',
    risks: `Its clients must reconnect. ${ONE_LESS}`,
    sizeMin: 3,
    repair: 'same-task',
    play: (scene) => killEtcd(scene, aFollower(scene)),
  },
  {
    name: 'kill-leader',
    breaks: 'Kills the etcd process of the leader.',
    risks: `${ELECTION} ${ONE_LESS}`,
    sizeMin: 1,
    repair: 'same-task',
    play: (scene) => killEtcd(scene, scene.leader),
  },
  {
    name: 'kill-supervisor',
    breaks: 'Kills a member’s supervisor, and with it its task.',
    risks: `Its clients must reconnect. ${ONE_LESS}`,
    sizeMin: 1,
    repair: 'same-member',
    play: (scene) => killSupervisor(scene, scene.followers[0] ?? scene.leader),
  },
  {
    name: 'replace-member',
    breaks: 'Replaces a follower, and destroys its copy of the data.',
    risks: 'The leader sends its whole database to the new member, whose address is different.',
    sizeMin: 3,
    repair: 'new-member',
    play: async (scene) => {
      const member = aFollower(scene);
      await scene.strike(`had ${member.slot} replaced`, [member], () =>
        scene.faults.replaceMember(member, scene.signal),
      );
    },
  },
];

export const MEMBER_DRILLS: readonly Drill<CopyFaults>[] = [
  {
    name: 'kill-scheduler',
    breaks: 'Kills the scheduler, and starts another.',
    risks: 'Clients feel nothing. Repairs and archiving wait for the next scheduler.',
    sizeMin: 1,
    repair: 'new-scheduler',
    note: 'The next scheduler starts at once. Marathon takes longer, and a standby waits for --zk-session-timeout.',
    play: async (scene) => {
      await scene.strike('sent SIGKILL to the scheduler', []);
      await scene.faults.killScheduler();
    },
  },
  {
    name: 'lose-host',
    breaks: 'Destroys the leader’s host with its disk.',
    risks: `${ELECTION} ${ONE_LESS}`,
    sizeMin: 3,
    repair: 'new-member',
    timeouts: [{ option: 'unreachable-timeout', wait: 'dead-host', skipped: true }],
    note: 'Mesos must also miss the agent, which takes the master’s --agent_ping_timeout times --max_agent_ping_timeouts: 300 s on DC/OS. That time adds to an --unreachable-timeout that is set. Marking the agent as gone, as the drill does, ends both waits.',
    play: (scene) => loseHost(scene, scene.leader),
  },
  {
    name: 'freeze-member',
    breaks: 'Suspends the leader’s etcd, as a hanging disk would.',
    risks: `${ELECTION} Its clients hang until the proxy moves them.`,
    sizeMin: 3,
    repair: 'new-member',
    timeouts: [{ option: 'unreachable-timeout' }],
    play: async ({ leader, faults, signal, strike }) => {
      await strike(`sent SIGSTOP to the etcd process of ${leader.slot}`, [leader], () =>
        faults.freezeEtcd(leader, signal),
      );
    },
  },
  {
    name: 'corrupt-member',
    breaks: 'Overwrites a follower’s database and log with noise.',
    risks: `Its clients must reconnect. ${ONE_LESS}`,
    sizeMin: 3,
    repair: 'new-member',
    timeouts: [{ option: 'volume-timeout' }],
    play: async (scene) => {
      const member = aFollower(scene);
      await scene.strike(
        `damaged the database and the log of ${member.slot}, and killed its etcd`,
        [member],
        () => scene.faults.corruptData(member, scene.signal),
      );
    },
  },
  {
    name: 'fill-database',
    breaks: 'Fills the database with old revisions, up to its quota.',
    risks: 'Writes are refused until every member has been defragmented.',
    sizeMin: 3,
    repair: 'free-space',
    note: 'The drill cluster has a small quota, and keeps few revisions. A larger database takes longer to defragment.',
    play: async (scene) => {
      await withClient(scene.connect(), async (client) => {
        const fill = (signal: AbortSignal): Promise<boolean> =>
          client.fill(`${scene.prefix}filler`, FILLER_BYTES, signal);
        // Each write has its own time limit. The quota bounds their number.
        let answer = { fits: true };
        while (answer.fits)
          answer = await scene.until('a large write', async (signal) => ({ fits: await fill(signal) }));
        await scene.strike('overwrote one key until etcd ran out of space', []);
        await scene.awaitWrites(1);
        await scene.until('etcd to have space again', fill);
      });
    },
  },
];
