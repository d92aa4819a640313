import { retentionKey } from '../../../src/backup/format/object-keys.ts';
import { assert } from '../../../src/base/assert.ts';
import {
  awaitTakeover,
  compact,
  EVENTS,
  emptyEtcd,
  type Fault,
  RENEW_MS,
  replaceHistory,
  restoreUnseen,
  SPOOL_MS,
  TAKEOVER_MS_MAX,
} from './etcd-events.ts';
import { FollowerProcess } from './follower-process.ts';
import type { FollowerWorld } from './follower-world.ts';
import { LOSS_FAULTS } from './loss-faults.ts';
import { OUTAGE_FAULTS } from './outage-faults.ts';

/** What the followers suffer meanwhile. */
const ABSENCES: Readonly<Record<string, (world: FollowerWorld, follower: FollowerProcess) => void>> = {
  running: () => undefined,
  stopped: (_, follower) => follower.stop(),
  killed: (_, follower) => follower.kill(),
  frozen: (_, follower) => follower.freeze(),
  'cut off from the archive': ({ network, archive }, { host }) => network.cut(host, archive.host),
};

const changeEtcd: Fault = async (world, writer) => {
  const { etcd, random } = world;
  const archived = etcd.revision;
  if (random.chance(0.3)) world.requestFull();
  await world.run(random.between(0, 200));

  const [absence, begin] = random.pick(Object.entries(ABSENCES));
  const affected = random.pick([world.followers, [writer]]);
  world.say(`${affected.map(({ name }) => name).join(', ')}: ${absence}`);
  for (const follower of affected) begin(world, follower);

  for (let events = random.pick([1, 1, 2]); events > 0; events -= 1) {
    await world.run(random.pick([300, 3_000, SPOOL_MS]), random.pick([0, 5]));
    if (random.chance(0.5)) {
      for (const member of etcd.members) etcd.restart(member, null);
      await world.run(random.between(0, 10_000));
    }

    random.pick(EVENTS)(world, Math.max(1, etcd.revision - random.integer(0, 10)));
    etcd.write(random.pick([0, 2, 40]));
    if (random.chance(0.4)) compact(world, random.pick([archived, archived + 1, etcd.revision]));
  }

  for (const { crash } of random.chance(0.5) ? world.followers : []) {
    crash.plan({
      kind: 'any',
      nth: random.integer(1, 16),
      when: random.pick(['before', 'sent', 'after', 'held']),
    });
  }
  await world.run(random.pick([1_000, 15_000, 70_000]), random.pick([0, 5]));
  world.network.healAll();
  world.startAll();
  await world.run(15_000, 2);
};

/** Takes enough full backups for retention to push out all earlier ones. */
export async function pushOutBackups(world: FollowerWorld): Promise<void> {
  for (const pauseMs of [3_000, 31_000, 8_000]) {
    world.requestFull();
    await world.run(pauseMs, 1);
  }
}

export const FOLLOWER_FAULTS: Readonly<Record<string, Fault>> = {
  'etcd changes': changeEtcd,
  ...OUTAGE_FAULTS,
  ...LOSS_FAULTS,

  'restore behind a compaction': async (world) => {
    const { etcd, random } = world;
    const archived = etcd.revision;
    for (const follower of world.followers) follower.kill();

    restoreUnseen(world, archived - 1, 30);
    compact(world, archived + random.integer(-1, 2));
    await world.run(1_000);
  },

  'restore of an old cluster': async (world) => {
    const { etcd, checks } = world;
    etcd.current.index += 1_000_000;
    await world.run(RENEW_MS);
    for (const follower of world.followers) follower.kill();

    checks.expectPin(etcd.current, etcd.revision);
    replaceHistory(world, etcd.createRestored(etcd.revision - 2), 'a restore');
    etcd.write(30);
    compact(world, etcd.revision);
  },

  'restore of an idle cluster': async (world) => {
    const { etcd } = world;
    emptyEtcd(world);
    etcd.write(3);

    // No watch has sent these writes. Only the new epoch's first backup has them.
    let hasBegun = false;
    world.onWritten = (key) => {
      hasBegun ||= key.endsWith('/epoch.json');
      if (!hasBegun || !key.endsWith('/full.json')) return;
      world.onWritten = null;
      restoreUnseen(world, 2, 10);
    };
    await world.run(30_000);
  },

  'another cluster': async (world) => {
    const { etcd, checks } = world;
    checks.expectPin(etcd.current, etcd.revision);
    replaceHistory(
      world,
      etcd.createEmpty(`b${etcd.histories.length}`),
      'another cluster takes the addresses',
    );
  },

  'foreign follower': async (world) => {
    const { etcd, random } = world;
    const stranger = new FollowerProcess(world, 100 + etcd.histories.length);
    stranger.etcd = etcd.createSeparate(random.pick([etcd.current.clusterId, 'f0']));
    stranger.etcd.write(random.pick([0, 5, 200]));
    world.say(
      `${stranger.name} is given the archive, for a cluster with the ID ${stranger.etcd.current.clusterId}`,
    );

    const runBeside = async (seconds: number): Promise<void> => {
      for (let left = seconds; left > 0; left -= 5) {
        stranger.start();
        await world.run(5_000);
        assert(!stranger.isWriter, 'F7 violated: another cluster has taken the archive');
        assert(!stranger.isHealthy, 'F7 violated: a follower is healthy, and its etcd has no backup');
      }
    };
    await runBeside(50);

    for (const follower of world.followers)
      random.pick([ABSENCES['stopped'], ABSENCES['killed']])?.(world, follower);
    if (random.chance(0.5)) stranger.kill();
    await runBeside(60);
    stranger.kill();
  },

  'spool without etcd': async (world, writer) => {
    const { etcd, archive, checks, random } = world;
    archive.fillUp(true);
    await world.run(1_000, 8);
    await world.run(SPOOL_MS);
    const { epoch, archive: shown } = writer.follower?.view() ?? {};
    const isSpooled = shown?.waitingBytes === 0 && shown.spooledBytes > 0;

    writer.kill();
    for (const member of etcd.members) etcd.restart(member, null);
    if (random.chance(0.5)) writer.start();
    await world.run(random.between(0, 60_000));
    archive.fillUp(false);
    writer.start();
    await world.run(TAKEOVER_MS_MAX);

    const end = await checks.findEnd(archive, epoch ?? 0);
    assert(
      !isSpooled || end >= Number(shown.seenRevision),
      `F8 violated: the spool has more than revision ${end}`,
    );
    if (end === etcd.revision && random.chance(0.5)) emptyEtcd(world);
  },

  'members lag': async (world) => {
    const { etcd, random } = world;
    const stalledAt = structuredClone(etcd.current);
    await world.run(5_000, 5);

    for (const member of random.pick([etcd.members, [random.pick(etcd.members)]])) {
      world.say(`${member.host} restarts, and is slow to apply its log`);
      etcd.restart(member, etcd.current);
      member.stalledAt = stalledAt;
    }
    await world.run(30_000, 5);
  },

  'one member emptied': async (world, writer) => {
    const { etcd, random } = world;
    const [emptied, ...others] = random.shuffle(etcd.members);
    if (emptied === undefined || others.length === 0) return;

    const stray = etcd.createEmpty();
    etcd.write(random.pick([0, 100]), stray);
    etcd.restart(emptied, stray);
    for (const member of others) etcd.restart(member, null);
    if (random.chance(0.5)) writer.kill();
    writer.start();
    await world.run(random.between(0, 10_000));

    for (const member of others) etcd.restart(member, etcd.current);
    await world.run(25_000, 5);
    await world.awaitWriter();
  },

  'writer loses its members': async (world, writer) => {
    for (const { host } of world.etcd.members) world.network.cut(writer.host, host);
    await world.run(3_000, world.random.pick([0, 3]));
    await awaitTakeover(world, writer);
  },

  'store away': async (world, writer) => {
    const { network, archive, random } = world;
    await world.run(random.between(0, 20_000));
    network.isolate(random.pick([archive, archive, archive.copy ?? archive]).host);
    await world.run(random.between(25_000, 70_000), 10);
    network.healAll();

    for (let seconds = 0; seconds < 50; seconds += 1) {
      await world.run(1_000);
      assert(
        world.writers.every((one) => one === writer),
        'F4 violated: a standby has replaced a living writer',
      );
      assert(
        world.followers.every(({ follower }) => follower?.view().archive.state !== 'refused'),
        'F4 violated: a standby objects to the writer of its own cluster',
      );
    }
  },

  'stale spool': async (world, writer) => {
    const { etcd, network, archive } = world;
    const archived = etcd.revision;
    network.cut(writer.host, archive.host);
    await world.run(1_000, 8);
    await world.run(SPOOL_MS);
    writer.kill();
    network.healAll();

    if (world.random.chance(0.7)) restoreUnseen(world, archived, 3);
    await awaitTakeover(world, writer);
    for (const follower of world.followers) follower.stop();
    await world.run(15_000);
    writer.start();
    await world.run(10_000);
  },

  'late append': async (world, writer) => {
    const { etcd } = world;
    writer.crash.plan({ kind: 'archive append', nth: 1, when: 'held' });
    etcd.write();
    await world.run(100);
    writer.freeze();
    restoreUnseen(world, etcd.revision - 1, 5);

    // The successor stores its position when it has checked the history, and has yet to open the log for its archiver.
    world.onWritten = (key) => {
      if (key === 'raft.json') writer.start();
    };
    await awaitTakeover(world, writer);
  },

  'late full backup': async (world, writer) => {
    const { etcd } = world;
    const archived = etcd.revision;
    world.onWritten = (key) => {
      if (!key.endsWith('/data')) return;
      world.onWritten = null;
      writer.freeze();
    };
    world.requestFull();
    etcd.write(3);
    await world.run(3_000);

    restoreUnseen(world, archived, 10);
    await awaitTakeover(world, writer);
  },

  'killed between pin and epoch': async (world, writer) => {
    const { etcd } = world;
    const before = etcd.current;
    world.onWritten = (key) => {
      if (key.startsWith('retention')) writer.kill('the pin is stored');
    };
    emptyEtcd(world);
    await world.runUntil('F3: the end is pinned', () => writer.follower === null, 60_000);

    if (world.random.chance(0.5)) replaceHistory(world, before, 'the old data directories are back');
  },

  'no room': async (world) => {
    world.hasRoom = false;
    emptyEtcd(world);
    await world.awaitWriter();
    await pushOutBackups(world);
    world.hasRoom = true;
  },

  'damaged pins': async (world) => {
    const { objects } = world.archive.storage;
    const newest = retentionKey(1_000);
    objects.set(newest, Buffer.from('damaged'));
    emptyEtcd(world);
    await world.awaitWriter();
    objects.delete(newest);
  },
};
