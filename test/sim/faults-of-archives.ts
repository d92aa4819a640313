import type { Fault, Injection } from './fault.ts';
import { downgradeEtcd, upgradeEtcd } from './faults-of-rollouts.ts';
import { loseRecord, RECORD_RESTORED, restoreRecord } from './faults-of-schedulers.ts';
import { fillWithHistory } from './faults-of-space.ts';
import type { SimArchive } from './sim-archive.ts';
import type { World } from './world.ts';

/*
 * The name prefix of the faults that affect the archive storage or full backups. In a run with an archive, half of the
 * injected faults are chosen from this group.
 */
export const ARCHIVE_THEME = 'archive';

const isArchived = ({ archive }: World): boolean => archive !== null;
/** Until the cluster record marks the archive as created, the scheduler is allowed to create a new archive. */
const isCreated = (world: World): boolean => isArchived(world) && world.record()?.archive?.made === true;

function archiveOf({ archive }: World): SimArchive {
  if (archive === null) throw new Error('this run has no archive');
  return archive;
}

/** Kills the scheduler with 50% probability, so that a takeover happens during the fault. */
function maybeKillScheduler({ world, random, say }: Injection): void {
  if (random.chance(0.5)) return;
  say('the scheduler is killed');
  world.killScheduler('by the scenario', random.between(10, 10_000));
}

/** Makes the archive unreachable while `action` runs and for a while afterwards. */
const whileUnreachable =
  (action: (context: Injection) => Promise<void>): Fault['inject'] =>
  async (context) => {
    const { world, random, say, undoAfter } = context;
    const { host } = archiveOf(world);
    say('the archive is unreachable');
    world.network.isolate(host);
    await action(context);
    await undoAfter(random.between(0, 60_000), () => world.network.heal(host));
  };

export const ARCHIVE_FAULTS: readonly Fault[] = [
  {
    name: `${ARCHIVE_THEME} unreachable`,
    possible: isArchived,
    inject: async (context) => {
      const { world, random, say, undoAfter } = context;
      const { host } = archiveOf(world);
      const durationMs = random.pick([random.between(10, 5_000), random.between(5_000, 90_000)]);
      say(`the archive is unreachable for ${(durationMs / 1000).toFixed(1)} s`);
      world.network.isolate(host);
      maybeKillScheduler(context);
      await undoAfter(durationMs, () => world.network.heal(host));
    },
  },
  {
    name: `${ARCHIVE_THEME} unreachable from the scheduler`,
    possible: isArchived,
    inject: async ({ world, random, say, undoAfter }) => {
      const { host } = archiveOf(world);
      const { schedulerHost } = world;
      const dropsResponses = random.chance(0.5);
      say(
        `${dropsResponses ? 'responses from the archive do not reach the scheduler' : 'the scheduler cannot reach the archive'}`,
      );
      if (dropsResponses) world.network.cutOneWay(host, schedulerHost);
      else world.network.cut(host, schedulerHost);
      await undoAfter(random.between(10, 40_000), () => world.network.heal(host));
    },
  },
  {
    name: `${ARCHIVE_THEME} unreachable, and the record lost`,
    possible: isArchived,
    inject: whileUnreachable(loseRecord),
  },
  {
    name: `${ARCHIVE_THEME} unreachable, and the database full`,
    possible: isArchived,
    inject: whileUnreachable(fillWithHistory),
  },
  {
    // The restored record is several generations old, and newer schedulers have since written to the archive.
    name: `${ARCHIVE_THEME} kept, and the ${RECORD_RESTORED}`,
    possible: isArchived,
    inject: async (context) => {
      const { world, random, say } = context;
      say('the scheduler is killed several times');
      for (let count = random.integer(2, 3); count > 0; count -= 1) {
        world.killScheduler('by the scenario', 100);
        await world.run(random.between(2_000, 5_000));
      }
      await restoreRecord(context, random.integer(5, 50));
    },
  },
  {
    name: `${ARCHIVE_THEME} has no space`,
    possible: isArchived,
    inject: async (context) => {
      const { world, random, say, undoAfter } = context;
      const archive = archiveOf(world);
      say('the archive has no space');
      archive.fillUp(true);
      maybeKillScheduler(context);
      await undoAfter(random.between(100, 60_000), () => archive.fillUp(false));
    },
  },
  {
    name: `${ARCHIVE_THEME} full backups fail`,
    possible: isArchived,
    inject: async ({ world, random, say, undoAfter }) => {
      const archive = archiveOf(world);
      const failure = random.pick(['broken', 'altered'] as const);
      say(`full backups fail: snapshots are ${failure}`);
      archive.setSnapshots({ durationMs: random.between(10, 5_000), failure });
      world.requestFullBackup();
      await undoAfter(random.between(100, 60_000), () => archive.setSnapshots(null));
    },
  },
  {
    name: `${ARCHIVE_THEME} full backups are slow`,
    possible: isArchived,
    inject: async ({ world, random, say, undoAfter }) => {
      const archive = archiveOf(world);
      const durationMs = random.between(5_000, 60_000);
      say(`a full backup takes ${Math.round(durationMs / 1000)} s`);
      archive.setSnapshots({ durationMs, failure: null });
      world.requestFullBackup();
      await undoAfter(random.between(100, 60_000), () => archive.setSnapshots(null));
    },
  },
  {
    name: `${ARCHIVE_THEME} damages a full backup`,
    possible: isArchived,
    inject: async ({ world, say }) => {
      say('the next full backup will be damaged on disk');
      archiveOf(world).damageNextBackup();
      world.requestFullBackup();
      await world.run(1_000);
    },
  },
  {
    name: `${ARCHIVE_THEME} gets a full backup in an unknown format`,
    possible: isArchived,
    inject: async ({ world, random, say }) => {
      const archive = archiveOf(world);
      say('the members send snapshots in the format of a future etcd');
      archive.setSnapshots({ durationMs: random.between(10, 2_000), failure: 'unknown' });
      world.requestFullBackup();
      await world.run(5_000);
      archive.setSnapshots(null);
      world.requestFullBackup();
    },
  },
  {
    name: `${ARCHIVE_THEME} needed by an upgrade`,
    possible: isArchived,
    inject: async (context) => {
      const { world, random, say } = context;
      const archive = archiveOf(world);
      const condition = random.pick([
        'reachable',
        'unreachable',
        'full backups fail',
        'full backup damaged',
      ] as const);
      if (condition !== 'reachable') say(`the archive: ${condition}`);
      if (condition === 'unreachable') world.network.isolate(archive.host);
      if (condition === 'full backups fail')
        archive.setSnapshots({ durationMs: random.between(10, 5_000), failure: 'broken' });
      if (condition === 'full backup damaged') archive.damageNextBackup();
      await upgradeEtcd(context);
      if (condition === 'unreachable') world.network.heal(archive.host);
      if (condition === 'full backups fail') archive.setSnapshots(null);
      if (condition === 'reachable') await downgradeEtcd(context);
    },
  },
  {
    name: `${ARCHIVE_THEME} has a full backup before an upgrade`,
    possible: isArchived,
    inject: async (context) => {
      const { world, random, say } = context;
      await upgradeEtcd(context, async () => {
        say('an operator requests a full backup');
        world.requestFullBackup();
        await world.run(random.between(3_000, 10_000));
      });
    },
  },
  {
    name: `${ARCHIVE_THEME} replaced`,
    possible: isCreated,
    inject: async (context) => {
      const { world, random, say } = context;
      const archive = archiveOf(world);
      for (const by of random.shuffle(['another', 'nothing'] as const)) {
        // A scheduler that has opened the archive would not notice the replacement.
        world.killScheduler('by the scenario', random.between(1_000, 5_000), 'all');
        await world.run(1_000);
        say(`the archive is replaced by ${by === 'another' ? "another cluster's" : 'an empty one'}`);
        archive.replace(by);
        // Wait for the killed scheduler's session to expire, so that the next scheduler can become active.
        await world.run(random.between(15_000, 60_000));
      }
      say('the archive is back');
      archive.putBack();
    },
  },
  {
    name: `${ARCHIVE_THEME} write delayed`,
    possible: isArchived,
    inject: async ({ world, random, say }) => {
      const downMs = random.between(100, 40_000);
      say(
        `the scheduler will be paused for ${(downMs / 1000).toFixed(1)} s just before it writes to the archive`,
      );
      world.planCrash({ kind: 'any archive', nth: random.integer(1, 3), when: 'held', downMs });
      await world.run(random.between(downMs, downMs + 10_000));
    },
  },
];

/**
 * Starts the first scheduler while the archive is unreachable or belongs to another cluster. The scheduler must not
 * bootstrap a new cluster in that state.
 */
export async function startWithUnusableArchive(
  world: World,
  random: Injection['random'],
  say: Injection['say'],
): Promise<void> {
  const archive = archiveOf(world);
  const isForeign = random.chance(0.5);
  if (isForeign) {
    say("the storage holds another cluster's archive");
    archive.replace('another');
  }
  const isUnreachable = !isForeign || random.chance(0.3);
  if (isUnreachable) {
    say('the archive is unreachable');
    world.network.isolate(archive.host);
  }
  world.startScheduler();
  await world.run(random.between(1_000, 40_000));
  if (isUnreachable) world.network.heal(archive.host);
  if (isForeign && isUnreachable) await world.run(random.between(1_000, 40_000));
  if (isForeign) say('the other archive is removed');
  archive.putBack();
}
