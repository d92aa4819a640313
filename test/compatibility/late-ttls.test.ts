import { join } from 'node:path';
import { expect, test } from 'vitest';
import type * as archives from '../../src/backup/log/archive.ts';
import type * as verify from '../../src/backup/upkeep/verify.ts';
import { EtcdError } from '../../src/etcd/port.ts';
import { start } from '../backup/archiver/archiver-run.ts';
import { createFakeMember, type FakeMember } from '../backup/fake-member.ts';
import { type Restorer, restoredLeases } from '../backup/restored-leases.ts';
import { never, sampleArchive } from '../backup/sample-log.ts';
import * as stores from '../sim/memory-archive-store.ts';
import { until } from '../wait.ts';
import { releasedSources, WITH_TTLS_FIRST } from './released-program.ts';

test.for([
  [1, true],
  [2, true],
  [3, false],
] as const)(
  'release 0.5 restores the TTLs that follow their keys in format %i',
  async ([format, grows], context) => {
    const sources = await releasedSources(context, WITH_TTLS_FIRST);
    const load = async <T>(path: string): Promise<T> => (await import(join(sources, path))) as T;
    const restorer = {
      ...(await load<Restorer>('src/backup/restore/restore-plan.ts')),
      ...(await load<Restorer>('src/backup/restore/splice-restore.ts')),
    };
    const { openArchive } = await load<typeof archives>('src/backup/log/archive.ts');
    const { verifyArchive } = await load<typeof verify>('src/backup/upkeep/verify.ts');
    // The release knows only its own class of errors, so it gets its own store.
    const theirs = (await load<typeof stores>('test/sim/memory-archive-store.ts')).createMemoryArchiveStore();

    const [store, member] = [stores.createMemoryArchiveStore({ grows }), createFakeMember()];
    const keysLogged = Promise.withResolvers<void>();
    const connect: FakeMember['connect'] = (url) => ({
      ...member.connect(url),
      // A fake's hashes do not belong to its data.
      hashKv: () => Promise.reject(new EtcdError('unavailable', 'no hash')),
      leaseTtl: (id) => keysLogged.promise.then(() => 1000n + id),
    });
    const { archiver, stop } = start(member, await sampleArchive(store, 'a1', format), { connect });
    await until('a full backup', 20_000, () => archiver.status().lastFull);
    member.write(14);
    await until('the keys', 20_000, () => archiver.status().archivedRevision >= 14n);
    keysLogged.resolve();
    member.write(1);
    await until('the last key', 20_000, () => archiver.status().archivedRevision === 16n);
    await stop();

    for (const [key, bytes] of store.objects) theirs.objects.set(key, bytes);
    const archive = await openArchive(theirs, { archiveId: null, owner: null }, never);
    expect(await restoredLeases(archive, 16n, restorer)).toEqual({
      4: 1004n,
      8: 1008n,
      12: 1012n,
      16: 1016n,
    });
    expect(await verifyArchive(archive, { signal: never })).toMatchObject({ problems: [] });
  },
);
