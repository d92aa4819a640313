import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createFileVolume } from '../../src/member/file-volume.ts';
import { openDataFile } from '../../src/member/recovery/data-file.ts';
import type { RecoveryDisk } from '../../src/member/recovery/recovery-disk.ts';
import type { MemberVolume } from '../../src/member/volume.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import { createFileRecoveryDisk } from '../../src/runtime/member/file-recovery-disk.ts';
import { recordedSnapshot } from '../backup/fixtures.ts';
import { createMemoryRecoveryDisk } from '../sim/memory-recovery-disk.ts';
import { createMemoryDisk } from '../sim/memory-volume.ts';
import { until } from '../wait.ts';
import { draft, owner } from './member-volume.ts';

const FIXTURES: Record<string, () => Promise<{ volume: MemberVolume; disk: RecoveryDisk }>> = {
  'on the file system': async () => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-volume-'));
    onTestFinished(async () => await rm(directory, { recursive: true }));
    const volume = createFileVolume(directory);
    const etcd = { program: 'etcd', env: {}, quotaBytes: 2 ** 28 };
    const machine = { processes: createProcesses(), clock: createSystemClock() };
    return {
      volume,
      disk: createFileRecoveryDisk({ ...machine, volume, slot: owner.slot, etcd, etcdMinor: 5 }),
    };
  },
  'in memory': async () => {
    const memory = createMemoryDisk();
    const unused = async () => expect.unreachable();
    const model = { readLog: unused, salvage: unused, writeTrial: unused, writeDraft: async () => draft };
    return { volume: memory.connect(), disk: createMemoryRecoveryDisk(memory, model) };
  },
};

test.for(Object.entries(FIXTURES))(
  'the data file is edited, replaced and moved into a draft %s',
  async ([, create]) => {
    const { volume, disk } = await create();
    await volume.open(owner);
    expect(await disk.openFile()).toBeNull();
    expect(await disk.stampOfFile()).toBeNull();
    const first = await disk.createFile();
    await first.writeAt(Buffer.from('abcd'), 1);
    await first.truncate(3);
    await first.close();
    const reopened = await openDataFile(disk);
    const target = Buffer.alloc(8, 1);
    expect(target.toString('utf8', 0, await reopened.readAt(target, 0))).toBe('\0ab');
    await reopened.close();

    const second = await disk.createFile();
    expect(second.sizeBytes).toBe(0);
    await second.writeAt(recordedSnapshot('3.5.30'), 0);
    const stamp = await disk.stampOfFile();
    await second.sync();
    expect(await disk.stampOfFile()).toBe(stamp);
    await until('a write changes the stamp', 10_000, async () => {
      await second.writeAt(Buffer.from('altered'), second.sizeBytes - 8);
      return (await disk.stampOfFile()) !== stamp;
    });
    await second.close();
    await disk.writeDraft({
      ...draft,
      kind: 'write-draft',
      members: [{ name: owner.slot, peerUrl: 'http://a:1' }],
    });
    expect(await disk.openFile()).toBeNull();
    expect(await volume.readRecoveryFiles(0)).toMatchObject({ draft: null, hasWorkFiles: true });
    await volume.markDraft(draft);
    expect(await volume.readRecoveryFiles(0)).toMatchObject({ draft });
  },
);
