import { describe, expect, test } from 'vitest';
import { openArchive } from '../../../src/backup/log/archive.ts';
import { unpinBackup } from '../../../src/backup/upkeep/pins.ts';
import { assessFollower } from '../../../src/follower/follower-status.ts';
import { never } from '../../backup/sample-log.ts';
import type { SimArchive } from '../sim-archive.ts';
import { pushOutBackups } from './follower-faults.ts';
import type { FollowerProcess } from './follower-process.ts';
import { FollowerWorld } from './follower-world.ts';

/* Rules F2 and F3 for the second location, when a host loses etcd, the follower's state and the first location together. */

const WAIT_MS_MAX = 900_000;

class Host {
  readonly world: FollowerWorld;
  readonly process: FollowerProcess;
  readonly copy: SimArchive;

  constructor(seed = 4) {
    this.world = new FollowerWorld({ seed, members: 1, followers: 1, hasCopy: true });
    this.process = this.world.followers[0] ?? expect.unreachable();
    this.copy = this.world.archive.copy ?? expect.unreachable();
  }

  get warnings(): string {
    const view = this.process.follower?.view() ?? expect.unreachable();
    return assessFollower(view, [])
      .warnings.map(({ message }) => message)
      .join('\n');
  }

  async start(): Promise<void> {
    this.process.start();
    await this.writeAndCopy(10);
  }

  async writeAndCopy(count: number): Promise<void> {
    const { world } = this;
    await world.run(3_000, count);

    const isCopied = (): boolean => {
      const copy = this.process.follower?.view().archive.copy;
      return copy?.state === 'following' && copy.copiedRevision === String(world.etcd.revision);
    };
    await world.runUntil('the copy has caught up', isCopied, WAIT_MS_MAX);
  }

  /** Takes a snapshot of the host. The returned function crashes the host, and goes back to it. */
  remember(): () => void {
    const { world, process } = this;
    const { etcd, archive } = world;
    const { state } = process;
    const { term, index } = etcd.current;
    const history = Object.assign(etcd.createRestored(etcd.revision), { term, index });
    const revertArchive = archive.remember();

    return () => {
      process.kill();
      process.state = state;
      revertArchive();
      archive.spools.clear();
      etcd.serve(history);
    };
  }

  async awaitWarning(text: string): Promise<void> {
    await this.world.runUntil(text, () => this.warnings.includes(text), WAIT_MS_MAX);
  }

  /** Rejects if a location mixes two histories. */
  async findCopiedEnd(epoch: number): Promise<number> {
    return await this.world.checks.findEnd(this.copy, epoch);
  }
}

/** The second location has five writes that the host has lost. */
async function revertHost(): Promise<{ readonly host: Host; readonly lostEnd: number }> {
  const host = new Host();
  await host.start();
  const revert = host.remember();
  await host.writeAndCopy(5);

  const lostEnd = host.world.etcd.revision;
  revert();
  return { host, lostEnd };
}

describe('after a host is reverted', () => {
  test.each([
    { copy: 'can be read at once', isAway: false, writes: 0 },
    { copy: 'returns while etcd is idle', isAway: true, writes: 0 },
    { copy: 'returns before etcd has passed its end', isAway: true, writes: 2 },
    { copy: 'returns when etcd is just at its end', isAway: true, writes: 5 },
    { copy: 'returns after etcd has passed its end', isAway: true, writes: 10 },
  ])('a second location that $copy keeps its end, and gets the present', async ({ isAway, writes }) => {
    const { host, lostEnd } = await revertHost();
    const { world, process, copy } = host;

    if (isAway) copy.ail('hangs');
    process.start();
    await world.awaitWriter();
    await world.run(3_000, writes);
    await world.awaitWriter();
    copy.ail(null);

    await host.awaitWarning('which has the only copy of its last writes');
    expect(host.warnings).toMatch(/`restore` with `--to pin:end-of-epoch-1 --archive 'the copy'`/);
    await host.writeAndCopy(8);
    expect(await host.findCopiedEnd(2)).toBe(world.etcd.revision);

    await pushOutBackups(world);
    expect(await host.findCopiedEnd(1)).toBe(lostEnd);
    expect(process.follower?.view().epoch).toBe(2);
  });

  test('the status names the pin of each location until that is removed', async () => {
    const { host } = await revertHost();
    const { world, process, copy } = host;
    process.start();
    await host.awaitWarning('which has the only copy');

    for (const [place, left] of [
      [copy, 1],
      [world.archive, 0],
    ] as const) {
      const archive = await openArchive(place.storage, { archiveId: null, owner: null }, never);
      await unpinBackup(archive, 'end-of-epoch-1', never);
      await world.run(60_000);
      expect(process.follower?.view().endPins.map((pin) => pin.place)).toEqual(Array(left).fill(undefined));
    }

    process.kill();
    process.start();
    await host.writeAndCopy(1);
    await world.run(60_000);
    expect(host.warnings).toBe('');
  });

  test('a second location with a later epoch gets the present too', async () => {
    const host = new Host();
    const { world, process } = host;
    await host.start();
    const revert = host.remember();
    world.etcd.serve(world.etcd.createEmpty());
    await host.awaitWarning('end-of-epoch-1');
    await host.writeAndCopy(4);
    const lostEnd = world.etcd.revision;

    revert();
    process.start();
    await host.writeAndCopy(20);

    expect(await host.findCopiedEnd(3)).toBe(world.etcd.revision);
    await host.awaitWarning('which has the only copy');
    await pushOutBackups(world);
    expect(await host.findCopiedEnd(2)).toBe(lostEnd);
  });

  test('the second location is not fed while the first is full', async () => {
    const { host, lostEnd } = await revertHost();
    const { world, process, copy } = host;
    copy.ail('hangs');
    process.start();
    await world.awaitWriter();

    world.archive.ail('hangs');
    await world.run(3_000, 10);
    await world.run(120_000);
    copy.ail(null);

    await host.awaitWarning('has other writes than the cluster');
    expect(await host.findCopiedEnd(1)).toBe(lostEnd);
  });

  test('a spool that begins at the end of the second location is not added there', async () => {
    const { host, lostEnd } = await revertHost();
    const { world, process, copy } = host;
    const { etcd, archive } = world;
    copy.ail('hangs');
    process.start();
    await world.awaitWriter();
    await world.run(3_000, lostEnd - etcd.revision);
    await world.awaitWriter();

    archive.fillUp(true);
    await world.run(1_000, 8);
    await world.run(25_000);
    expect(process.follower?.view().archive.spooledBytes).toBeGreaterThan(0);
    process.kill();
    for (const member of etcd.members) etcd.restart(member, null);

    copy.ail(null);
    process.start();
    await world.run(120_000);
    expect(await host.findCopiedEnd(1)).toBe(lostEnd);
  });
});

test('after a host is rebuilt, the status says how to restore the second location, which stays as it is', async () => {
  const host = new Host();
  const { world, process, copy } = host;
  await host.start();

  process.kill();
  process.state = { id: 'rebuilt', archive: null };
  world.archive.replace('nothing');
  world.etcd.serve(world.etcd.createEmpty());
  const before = new Map(copy.storage.objects);

  process.start();
  await world.awaitWriter();
  await host.awaitWarning('the only copy of that data');
  expect(host.warnings).toMatch(/`restore` with `--archive 'the copy'`.*--archive-copy/);

  await world.run(120_000, 5);
  expect(copy.storage.objects).toEqual(before);
  expect(process.state.copyUncheckedSince).toBe('creation');
});
