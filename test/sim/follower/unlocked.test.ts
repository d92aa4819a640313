import { expect, test } from 'vitest';
import { assessFollower } from '../../../src/follower/follower-status.ts';
import type { FollowerStatus } from '../../../src/protocol/api/follower-status.ts';
import type { SimArchive } from '../sim-archive.ts';
import { compact, restoreUnseen } from './etcd-events.ts';
import type { FollowerProcess } from './follower-process.ts';
import { FollowerWorld } from './follower-world.ts';
import { endOutages, endProcess, FEED_MS, OUTAGES } from './outage-faults.ts';

/* Rule F11 for a follower. */

const LARGE_SPOOL = 4;
const SMALL_SPOOL = 3;

class Site {
  readonly world: FollowerWorld;
  readonly writer: FollowerProcess;
  readonly copy: SimArchive;

  /** Resolves once the first follower has archived and copied everything. */
  static async start(seed = LARGE_SPOOL): Promise<Site> {
    const site = new Site(seed);
    site.writer.start();
    await site.world.run(3_000, 10);
    await site.world.awaitWriter();
    await site.world.run(25_000);
    return site;
  }

  private constructor(seed: number) {
    this.world = new FollowerWorld({ seed, members: 1, followers: 2, hasCopy: true });
    this.writer = this.world.followers[0] ?? expect.unreachable();
    this.copy = this.world.archive.copy ?? expect.unreachable();
  }

  get status(): FollowerStatus {
    return assessFollower(this.writer.follower?.view() ?? expect.unreachable(), []);
  }

  get spoolFiles(): readonly string[] {
    return [...(this.world.archive.spools.get(this.writer.host)?.objects.keys() ?? [])];
  }

  async stopInOutage(
    outage: keyof typeof OUTAGES = 'unmounted',
    how: 'stop' | 'kill' = 'kill',
  ): Promise<void> {
    OUTAGES[outage](this.world, this.world.archive);
    await endProcess(this.world, this.writer, how);
  }

  async startAndWrite(): Promise<void> {
    this.writer.start();
    await this.world.run(FEED_MS, 10);
    await this.world.run(15_000);
  }

  async expectEnd(place: SimArchive, revision = this.world.etcd.revision): Promise<void> {
    expect(await this.world.checks.findEnd(place, 1)).toBe(revision);
  }

  async mendWithoutEtcd(): Promise<void> {
    const { etcd } = this.world;
    for (const member of etcd.members) etcd.restart(member, null);
    endOutages(this.world);
    await this.world.run(60_000);
  }

  async mend(): Promise<void> {
    const { world } = this;
    endOutages(world);
    await world.run(60_000, 3);
    await world.run(60_000);
    await world.checks.assertAtEnd(world.archive, world.etcd.current);
  }
}

test.for([
  ['unreachable', 'kill'],
  ['hanging', 'stop'],
  ['full', 'kill'],
  ['unmounted', 'stop'],
] as const)(
  'a restart while the first location is %s stops neither the spool nor the second',
  async ([outage, how]) => {
    const site = await Site.start();
    const { etcd, archive } = site.world;
    await site.stopInOutage(outage, how);
    etcd.write(2_500);
    await site.startAndWrite();

    const revision = String(etcd.revision);
    const shown = {
      archivedRevision: '0',
      seenRevision: revision,
      copy: { isFed: true, copiedRevision: revision },
    };
    expect(site.status).toMatchObject({ healthy: false, archive: shown });
    expect(site.status.warnings.map(({ code }) => code)).toEqual([
      expect.stringMatching(/^archive-(away|refused)$/),
    ]);
    await site.expectEnd(site.copy);

    await site.mendWithoutEtcd();
    await site.expectEnd(archive);
  },
);

test('after a clean stop, the second location is fed without a watch', async () => {
  const site = await Site.start();
  site.world.archive.replace('nothing');
  await site.world.run(30_000, 5);

  for (let restarts = 0; restarts < 2; restarts += 1) {
    await endProcess(site.world, site.writer, 'stop');
    site.world.etcd.write(3);
    site.writer.start();
    await site.world.run(15_000);
    await site.expectEnd(site.copy);
  }
  expect(site.world.archive.storage.objects.size, 'objects under the mount point').toBe(0);
});

test('a spool that has only a proof is not continued, because it has no write to compare', async () => {
  const site = await Site.start();
  const { world } = site;
  await world.run(500, 1);
  await world.awaitWriter();
  world.archive.fillUp(true);
  await world.runUntil('a proof is spooled', () => site.spoolFiles.length > 0, 60_000);
  site.writer.kill();

  await site.startAndWrite();
  await site.mendWithoutEtcd();
  await site.expectEnd(world.archive);
});

test('a state of release 0.9 does not say where the log ends, and is enough', async () => {
  const site = await Site.start();
  const { writer, world } = site;
  await site.stopInOutage();
  writer.state = { ...writer.state, term: undefined };
  world.archive.spools.clear();
  site.copy.storage.objects.delete('raft.json');

  await site.startAndWrite();
  await site.expectEnd(site.copy);
  await site.mendWithoutEtcd();
  await site.expectEnd(world.archive);
});

test('a second location that is new gets the present', async () => {
  const site = await Site.start();
  await site.stopInOutage();
  site.copy.storage.objects.clear();

  await site.startAndWrite();
  await site.expectEnd(site.copy);
  await site.mend();
});

test('a compaction during the restart leaves a gap, after which both locations restore the present', async () => {
  const site = await Site.start();
  const { etcd } = site.world;
  await site.stopInOutage();
  etcd.write(20);
  etcd.compact(etcd.revision - 5);

  await site.startAndWrite();
  await site.expectEnd(site.copy);
  await site.mend();
  expect(site.status).toMatchObject({
    healthy: true,
    warnings: [],
    archive: { gaps: [{ reason: 'compacted' }] },
  });
  expect(site.spoolFiles).toEqual([]);
});

test('a full spool does not stop the second location', async () => {
  const site = await Site.start(SMALL_SPOOL);
  expect(site.world.archive.spoolBytesMax).toBe(1_000);
  await site.stopInOutage();
  site.world.etcd.write(50);

  await site.startAndWrite();
  await site.expectEnd(site.copy);
  await site.mend();
});

test.for([
  { evidence: 'the spool’s first write', compacted: -5, spooled: /^other-history-/ },
  { evidence: 'etcd’s last compacted write', compacted: 0, spooled: /^\d+$/ },
])('a restore that shows only in $evidence is appended nowhere', async ({ compacted, spooled }) => {
  const site = await Site.start();
  const { world } = site;
  const archived = world.etcd.revision;
  await site.stopInOutage();
  world.checks.expectPin(world.etcd.current, archived);
  restoreUnseen(world, archived - 2, 10);
  world.etcd.compact(archived + compacted);

  await site.startAndWrite();
  expect(site.status.archive.copy).toMatchObject({ state: 'refused' });
  await site.expectEnd(site.copy, archived);

  await site.mend();
  await site.expectEnd(world.archive, archived);
  expect(site.spoolFiles).toEqual([expect.stringMatching(spooled)]);
});

test('an etcd that is emptied during the restart is not followed, and the status says so', async () => {
  const site = await Site.start();
  const { world } = site;
  const archived = world.etcd.revision;
  await site.stopInOutage();
  world.checks.replacements += 1;
  world.etcd.serve(world.etcd.createEmpty());

  await site.startAndWrite();
  expect(site.status.warnings.map(({ code }) => code)).toContain('endpoint-diverged');
  expect(site.spoolFiles).toEqual([]);
  await site.expectEnd(site.copy, archived);
  await site.mend();
});

test('a standby that restarts does not feed the second location', async () => {
  const site = await Site.start();
  const { world, writer } = site;
  const standby = world.followers[1] ?? expect.unreachable();
  standby.start();
  await world.run(30_000);
  const archived = world.etcd.revision;

  await site.stopInOutage();
  standby.kill();
  standby.start();
  await world.run(FEED_MS, 5);
  expect(standby.follower?.view().archive.copy?.problem).toContain('was not the writer');
  await site.expectEnd(site.copy, archived);

  writer.start();
  await site.mend();
});

test('a clone of a living writer does not feed the second location', async () => {
  const site = await Site.start();
  const { world, writer } = site;
  const clone = world.followers[1] ?? expect.unreachable();
  clone.state = writer.state;
  world.network.cut(clone.host, world.archive.host);

  clone.start();
  await world.run(FEED_MS, 5);
  expect(clone.follower?.view().archive.copy?.problem).toContain('another follower writes there');
  expect(site.status).toMatchObject({ healthy: true, warnings: [] });
});

test('a follower that starts without etcd names the reported writes that an older first location lacks', async () => {
  const site = await Site.start();
  const { world, writer } = site;
  const revert = world.archive.remember();
  await world.run(2_000, 5);
  await world.runUntil(
    'the writes',
    () => site.status.archive.archivedRevision === String(world.etcd.revision),
    5_000,
  );

  await world.clock.during(writer.follower?.saveBookmark() ?? expect.unreachable());
  const reported = site.status.archive.archivedRevision;
  writer.kill();
  revert();
  for (const member of world.etcd.members) world.etcd.restart(member, null);
  writer.start();
  await world.run(60_000);

  const message = expect.stringMatching(`revision ${reported}.* was archived`);
  expect(site.status.warnings).toContainEqual(expect.objectContaining({ code: 'archive-damaged', message }));
});

test('a compaction among the last copied revisions does not keep the second location from being fed', async () => {
  const site = await Site.start();
  const { world } = site;
  await site.stopInOutage('full', 'stop');
  compact(world, world.etcd.revision - 5);

  await site.startAndWrite();

  await site.expectEnd(site.copy);
});
