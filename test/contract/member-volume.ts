import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import {
  type MemberVolume,
  RECOVERY_LAYOUT,
  type StoredIdentity,
  type VolumeOwner,
} from '../../src/member/volume.ts';
import type { DataDraft } from '../../src/protocol/recovery/jobs.ts';

export interface VolumeFixture {
  /** The owner to open the volume with. Defaults to {@link owner}. */
  readonly owner?: VolumeOwner;
  /** Opens the same disk for a new supervisor. */
  connect(): MemberVolume;
  /** Writes an etcd WAL for the given epoch. */
  fillData(volume: MemberVolume, epoch: number): Promise<void>;
  /** Writes the data directory of a draft. */
  fillDraft(): Promise<void>;
  /** Removes the volume. */
  lose(): Promise<void>;
  damageFence(): Promise<void>;
}

export const owner: VolumeOwner = {
  volumeId: 'volume-1',
  walVolumeId: null,
  cluster: 'cluster-1',
  slot: 'etcd-0',
};
export const identity: StoredIdentity = {
  slot: 'etcd-0',
  cluster: 'cluster-1',
  epoch: 1,
  attempt: 1,
  token: 'token-1',
  started: false,
  removed: false,
  clusterId: null,
  memberId: null,
};

const NEXT_EPOCH = { epoch: 2, attempt: 1, token: 'token-2', clusterId: 'def', memberId: 'f2' };
export const draft: DataDraft = { ...NEXT_EPOCH, sha256: 'a'.repeat(64) };
export const adopted: StoredIdentity = { ...identity, ...NEXT_EPOCH, started: true };

export async function writeDraftData(volumePath: string): Promise<void> {
  for (const name of ['snap/db', 'wal/0000000000000000-0000000000000000.wal']) {
    const file = join(volumePath, RECOVERY_LAYOUT.draftData, 'member', name);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, name);
  }
}

/** Contract tests for {@link MemberVolume} implementations. */
export function memberVolumeContract(create: () => Promise<VolumeFixture>): void {
  draftContract(create);

  test('is empty at first, and accepts any owner', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    expect(await volume.readFence()).toBeNull();
    expect(await volume.readIdentity()).toBeNull();
    expect(await volume.readFloor(1)).toBeNull();
    expect(await volume.dataState(1)).toBe('absent');
  });

  test('has empty data until etcd has written to its log', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await volume.createData(identity);
    expect(await volume.isEmpty(1)).toBe(true);

    await fixture.fillData(volume, 1);
    expect(await volume.isEmpty(1)).toBe(false);
  });

  test('may change its slot, but rejects any other owner than the first', async () => {
    const fixture = await create();
    await fixture.connect().open(fixture.owner ?? owner);
    await fixture.connect().open({ ...(fixture.owner ?? owner), slot: 'etcd-1' });
    for (const other of [{ volumeId: 'volume-2' }, { cluster: 'cluster-2' }]) {
      await expect(fixture.connect().open({ ...(fixture.owner ?? owner), ...other })).rejects.toMatchObject({
        code: 'foreign',
      });
    }
  });

  test('preserves its contents for the next supervisor', async () => {
    const fixture = await create();
    const first = fixture.connect();
    await first.open(fixture.owner ?? owner);
    await first.writeFence({ epoch: 1, generation: 7 });
    await first.createData(identity);
    await first.writeFloor(1, { term: '3', index: '18446744073709551615' });
    await first.writeIdentity({ ...identity, started: true, clusterId: 'abc', memberId: 'f' });
    const next = fixture.connect();
    await next.open(fixture.owner ?? owner);
    expect(await next.readFence()).toEqual({ epoch: 1, generation: 7 });
    expect(await next.readIdentity()).toEqual({
      ...identity,
      started: true,
      clusterId: 'abc',
      memberId: 'f',
    });
    expect(await next.readFloor(1)).toEqual({ term: '3', index: '18446744073709551615' });
    expect(await next.dataState(1)).toBe('empty');
  });

  test('keeps the data of all epochs, and returns the identity of the newest epoch', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await volume.createData(identity);
    await fixture.fillData(volume, 1);
    await volume.createData({ ...identity, epoch: 10, token: 'token-10' });
    await volume.createData({ ...identity, epoch: 9, token: 'token-9' });
    expect(await volume.readIdentity()).toMatchObject({ epoch: 10, token: 'token-10' });
    expect(await volume.dataState(1)).toBe('present');
    expect(await volume.dataState(10)).toBe('empty');
    expect((await volume.listFiles(1)).segments).toMatchObject([{ sequence: 0, firstIndex: 0 }]);
    expect((await volume.listFiles(10)).segments).toEqual([]);
    expect(volume.dataDirectory(1)).not.toBe(volume.dataDirectory(10));
  });

  test('deletes the data of an earlier attempt in the same epoch when a new attempt starts', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await volume.createData({ ...identity, started: true });
    await fixture.fillData(volume, 1);
    await volume.writeFloor(1, { term: '1', index: '1' });
    await volume.createData({ ...identity, attempt: 2 });
    expect(await volume.readIdentity()).toMatchObject({ attempt: 2, started: false });
    expect(await volume.readFloor(1)).toBeNull();
    expect(await volume.dataState(1)).toBe('empty');
  });

  test('keeps the mark of outvoted data, which belongs to one epoch', async () => {
    const fixture = await create();
    const first = fixture.connect();
    await first.open(fixture.owner ?? owner);
    await first.createData(identity);
    expect(await first.isOutvoted(1)).toBe(false);
    await first.markOutvoted(1);
    await first.markOutvoted(1);
    await first.createData({ ...identity, epoch: 2 });
    const next = fixture.connect();
    await next.open(fixture.owner ?? owner);
    expect([await next.isOutvoted(1), await next.isOutvoted(2)]).toEqual([true, false]);
  });

  test('reports a missing volume when it is opened, and during use', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await fixture.lose();
    await expect(fixture.connect().open(fixture.owner ?? owner)).rejects.toMatchObject({ code: 'missing' });
    await expect(volume.writeFence({ epoch: 1, generation: 1 })).rejects.toMatchObject({ code: 'missing' });
  });

  test('reports a damaged file as an error, not as missing, and still reads the other files', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await volume.writeFence({ epoch: 1, generation: 7 });
    await volume.createData(identity);
    await fixture.damageFence();
    await expect(fixture.connect().readFence()).rejects.toMatchObject({ code: 'corrupt' });
    const next = fixture.connect();
    await next.open(fixture.owner ?? owner);
    expect(await next.readIdentity()).toEqual(identity);
  });

  test('stores a Raft log floor per epoch, and keeps the floor when the identity is updated', async () => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await volume.createData(identity);
    await volume.createData({ ...identity, epoch: 2, token: 'token-2' });
    await volume.writeFloor(1, { term: '1', index: '5' });
    await volume.writeFloor(2, { term: '2', index: '9' });
    await volume.writeIdentity({ ...identity, started: true });
    expect(await volume.readFloor(1)).toEqual({ term: '1', index: '5' });
    expect(await volume.readFloor(2)).toEqual({ term: '2', index: '9' });
    expect(await volume.readFloor(3)).toBeNull();
  });
}

function draftContract(create: () => Promise<VolumeFixture>): void {
  const nothing = { draft: null, hasWorkFiles: false, hasOldEpochs: false };
  const withDraft = async (current: StoredIdentity): Promise<MemberVolume> => {
    const fixture = await create();
    const volume = fixture.connect();
    await volume.open(fixture.owner ?? owner);
    await volume.createData(current);
    await fixture.fillData(volume, current.epoch);
    await fixture.fillDraft();
    await volume.markDraft(draft);
    return volume;
  };

  test('adopts a draft, and keeps the old epoch until it is removed', async () => {
    const volume = await withDraft(identity);
    expect(await volume.readRecoveryFiles(1)).toEqual({ ...nothing, draft, hasWorkFiles: true });
    await volume.adoptDraft(adopted);
    expect(await volume.readRecoveryFiles(2)).toEqual({ ...nothing, hasOldEpochs: true });
    expect(await volume.dataState(1)).toBe('present');
    await volume.removeEpochsBefore(2);
    expect(await volume.readRecoveryFiles(2)).toEqual(nothing);
    expect(await volume.readIdentity()).toEqual(adopted);
    expect([await volume.dataState(1), await volume.dataState(2)]).toEqual(['absent', 'present']);
  });

  test('lets a draft replace a prepared epoch, but not a started one', async () => {
    await (await withDraft({ ...identity, epoch: 2 })).adoptDraft(adopted);
    const started = await withDraft({ ...identity, epoch: 2, started: true });
    await expect(started.adoptDraft(adopted)).rejects.toMatchObject({ code: 'foreign' });
  });

  test.for(['removeWorkFiles', 'createData'] as const)('has no draft after %s', async (method) => {
    const volume = await withDraft(identity);
    await volume[method](identity);
    expect(await volume.readRecoveryFiles(1)).toEqual(nothing);
    await expect(volume.adoptDraft(adopted)).rejects.toMatchObject({ code: 'missing' });
  });
}
