import { countOf } from '../base/quantities.ts';
import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';
import type { Drill, Scene } from './drill.ts';
import { withClient } from './drill-client.ts';
import type { CopyFaults } from './drill-site.ts';
import { aFollower } from './member-drills.ts';

/* The drills in which the cluster loses its quorum or its data. */

type Stage = Scene<CopyFaults>;
type Members = readonly PublishedMember[];

const LAST_WRITES = 'Writes stop until a new cluster is built. The last writes may be lost.';
const CONFIRMED_AT_ONCE = {
  timeouts: [{ option: 'reseed-timeout', skipped: true }],
  note:
    'That holds if a power check finds the hosts off. Otherwise the recovery waits until you confirm it, or mark ' +
    'the agents as gone, as the drill does at once.',
} as const;
const WRITES_BETWEEN_STEPS = 50;

const hostsOf = (members: Members): string => members.map(({ hostname }) => hostname).join(', ');
const archivedIn = ({ archive }: PublishedView): bigint => BigInt(archive?.archivedRevision ?? 0);
const copiedIn = ({ archive }: PublishedView): bigint => BigInt(archive?.copy?.copiedRevision ?? 0);

/** The smallest majority that includes the leader. It never includes {@link aFollower}. */
function majorityOf({ leader, followers }: Stage): Members {
  return [leader, ...followers.slice(0, followers.length / 2)];
}

async function awaitArchived(scene: Stage, revision: bigint): Promise<void> {
  await scene.awaitView(`revision ${revision} to be archived`, (view) => archivedIn(view) >= revision);
}

/**
 * Destroys the hosts. What the archive and the members that are still running hold by then must survive.
 * @param running the members that survive, and can be asked
 */
async function destroyHosts(scene: Stage, lost: Members, running: Members): Promise<void> {
  const { faults, signal } = scene;
  await awaitArchived(scene, await scene.awaitWrites(1));
  await scene.awaitWrites(WRITES_BETWEEN_STEPS);
  await scene.strike(`destroyed ${countOf(lost.length, 'host')} with all data: ${hostsOf(lost)}`, lost, () =>
    faults.freezeHosts(lost, signal),
  );
  await faults.powerOff(lost, signal);
  let held = archivedIn(await scene.awaitView('the state of the archive', () => true));
  for (const { slot, host, ports } of running) {
    const revision = await withClient(scene.connect({ url: `${host}:${ports?.client}` }), (client) =>
      scene.until(`the revision of ${slot}`, client.ownRevision),
    );
    if (revision > held) held = revision;
  }
  scene.holds(held);
  await faults.destroy(lost, signal);
}

async function destroyMajority(scene: Stage, away: Members = []): Promise<Members> {
  const lost = majorityOf(scene);
  const running = scene.followers.filter((member) => !lost.includes(member) && !away.includes(member));
  await destroyHosts(scene, lost, running);
  return lost;
}

export const DISASTER_DRILLS: readonly Drill<CopyFaults>[] = [
  {
    name: 'stop-majority',
    breaks: 'Switches a majority of the hosts off, and on again.',
    risks: 'Writes stop until the hosts are back. No write may be lost.',
    sizeMin: 1,
    repair: 'same-member',
    note: 'The hosts return as soon as the scheduler has missed them. Real hosts must boot first.',
    play: async (scene) => {
      const { faults, signal } = scene;
      const off = majorityOf(scene);
      await scene.strike(`cut the power of ${hostsOf(off)}`, off, () => faults.freezeHosts(off, signal));
      await faults.powerOff(off, signal);
      await scene.awaitView('the scheduler to miss the hosts', ({ health }) => health.state !== 'healthy');
      scene.say('the power is back');
      await faults.powerOn(off, signal);
    },
  },
  {
    name: 'lose-majority',
    breaks: 'Destroys a majority of the hosts with their disks.',
    risks: LAST_WRITES,
    sizeMin: 3,
    repair: 'new-epoch',
    ...CONFIRMED_AT_ONCE,
    play: async (scene) => {
      await scene.faults.reinstall(await destroyMajority(scene), scene.signal);
    },
  },
  {
    name: 'lose-everything',
    breaks: 'Destroys every member’s host. Only the archive is left.',
    risks: LAST_WRITES,
    sizeMin: 1,
    repair: 'new-epoch',
    ...CONFIRMED_AT_ONCE,
    play: async (scene) => {
      const all = [scene.leader, ...scene.followers];
      await destroyHosts(scene, all, []);
      await scene.faults.reinstall(all, scene.signal);
    },
  },
  {
    name: 'lagging-survivor',
    breaks: 'Destroys a majority while a survivor is lagging behind.',
    risks: LAST_WRITES,
    sizeMin: 3,
    repair: 'new-epoch',
    ...CONFIRMED_AT_ONCE,
    play: async (scene) => {
      const { faults, signal } = scene;
      const away = [aFollower(scene)];
      scene.say(`cut the power of ${hostsOf(away)}, so that it falls behind`);
      await faults.freezeHosts(away, signal);
      await faults.powerOff(away, signal);
      await scene.awaitWrites(WRITES_BETWEEN_STEPS);
      const lost = await destroyMajority(scene, away);
      scene.say(`${hostsOf(away)} has power again`);
      await Promise.all([faults.powerOn(away, signal), faults.reinstall(lost, signal)]);
    },
  },
  {
    name: 'interrupt-recovery',
    breaks: 'Destroys a majority, then kills the recovering scheduler.',
    risks: LAST_WRITES,
    sizeMin: 3,
    repair: 'new-epoch',
    ...CONFIRMED_AT_ONCE,
    play: async (scene) => {
      const lost = await destroyMajority(scene);
      // The recovery waits at this step, because it has too few agents.
      await scene.awaitView(
        'the new database to be built',
        ({ recovery }) => recovery.running?.step === 'fetch',
      );
      scene.say('sent SIGKILL to the scheduler');
      await scene.faults.killScheduler();
      await scene.faults.reinstall(lost, scene.signal);
    },
  },
  {
    name: 'delete-everything',
    breaks: 'Deletes every key, and takes that back with a restore.',
    risks: 'Writes stop during the restore. All writes after the deletion are discarded.',
    sizeMin: 1,
    repair: 'restore',
    note: 'The drill asks for the restore at once. In production, somebody must notice the deletion first.',
    play: async (scene) => {
      const revision = await scene.awaitWrites(1);
      scene.holds(revision);
      await withClient(scene.connect(), (client) =>
        scene.strike('deleted every key', [], () => scene.until('the deletion', client.deleteAll)),
      );
      await awaitArchived(scene, await scene.awaitWrites(1));
      scene.say(`asked for a restore to revision ${revision}`);
      await scene.faults.restore(revision, scene.before.epoch?.number ?? 1);
    },
  },
  {
    name: 'lose-site',
    breaks: 'Destroys all hosts, the scheduler and the first archive.',
    risks: LAST_WRITES,
    sizeMin: 1,
    repair: 'new-epoch',
    note: 'The drill keeps its Mesos master, and has new hosts at once. In production, you must set up a site first.',
    play: async (scene) => {
      const { faults, signal } = scene;
      const all = [scene.leader, ...scene.followers];
      scene.say('added a second backup location');
      await faults.addArchiveCopy();
      const revision = await scene.awaitWrites(1);
      scene.holds(
        copiedIn(
          await scene.awaitView(
            'the second backup location to catch up',
            (view) => copiedIn(view) >= revision,
          ),
        ),
      );
      await scene.awaitWrites(WRITES_BETWEEN_STEPS);
      await scene.strike(`destroyed ${hostsOf(all)}, the scheduler and the archive`, all, () =>
        Promise.all([faults.freezeHosts(all, signal), faults.destroyScheduler()]),
      );
      await faults.powerOff(all, signal);
      await faults.destroy(all, signal);
      await faults.reinstall(all, signal);
      scene.say('started a scheduler with --bootstrap=restore');
      await faults.restoreScheduler();
    },
  },
];
