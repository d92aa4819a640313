import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Etcd3, IKeyValue, IRequestOp } from 'etcd3';
import { expect, onTestFinished } from 'vitest';
import { openBackups } from '../../src/backup/reading/open-backups.ts';
import { createUndoClient } from '../../src/etcd/undo-client.ts';
import { findBackupSources } from '../../src/install/setup/backup-sources.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { withHistory } from '../../src/runtime/history/history.ts';
import type { UndoRequest } from '../../src/undo/request.ts';
import { runUndo } from '../../src/undo/undo.ts';
import { archiveEtcd, createArchiveTarget } from '../archive/archiving.ts';
import { startLoneEtcd } from '../archive/lone-etcd.ts';
import type { RandomStream } from '../sim/prng.ts';
import { clock, until } from '../wait.ts';
import type { EtcdBinary } from './binaries.ts';

/** A real etcd whose writes are archived in a directory. Everything ends with the test. */
export interface UndoWorld {
  readonly url: string;
  readonly etcd3: Etcd3;
  readonly archive: string;
  /** Waits until everything so far is archived, and returns the revision. */
  archived(): Promise<bigint>;
  takeFull(): Promise<unknown>;
  /** etcd's own answer. */
  keys(prefix: string, revision?: bigint): Promise<IKeyValue[]>;
  /** Runs an undo, and returns the numbers of keys in its preview and its result. */
  undo(
    prefix: string,
    request: Partial<UndoRequest> & Pick<UndoRequest, 'to'>,
    afterPreview?: () => Promise<unknown>,
  ): Promise<{ preview: Record<string, number>; result: Record<string, number> }>;
}

export async function startUndoWorld(binary: EtcdBinary, more: readonly string[] = []): Promise<UndoWorld> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-undo-'));
  const [data, archive] = [join(directory, 'data'), join(directory, 'archive')];
  await mkdir(data);
  const { url, etcd3, client, stop } = await startLoneEtcd(binary, data, {
    more: ['--unsafe-no-fsync', ...more],
  });
  const ended = new AbortController();
  const { clusterId } = await client.status(ended.signal);
  const target = await createArchiveTarget(await openDirectoryArchiveStore(archive), clusterId);
  const archiver = archiveEtcd(target, url, { limits: { segmentMs: 0 } }, ended.signal);
  const writer = createUndoClient([{ url }], clock);
  onTestFinished(async () => {
    ended.abort();
    writer.close();
    await archiver.ended;
    await stop();
    await rm(directory, { recursive: true });
  });
  await until('the first full backup', 60_000, () => archiver.status().lastFull);
  const numbers = (counts: ReadonlyMap<string, { count: number }>) =>
    Object.fromEntries([...counts].map(([kind, { count }]) => [kind, count]));
  return {
    ...{ url, etcd3, archive },
    archived: async () => {
      const revision = BigInt((await etcd3.kv.range({ key: Buffer.of(0) })).header.revision);
      await until(
        `revision ${revision} to be archived`,
        60_000,
        () => archiver.status().archivedRevision >= revision,
      );
      return revision;
    },
    takeFull: async () => await archiver.fullNow('test'),
    keys: async (prefix, revision = 0n) => {
      const all = await etcd3.kv.range({
        key: Buffer.of(0),
        range_end: Buffer.of(0),
        revision: String(revision),
      });
      return all.kvs.filter(({ key }) => key.toString('latin1').startsWith(prefix));
    },
    undo: async (text, given, afterPreview) => {
      const scope = { kind: 'prefix', text, etcdPrefix: undefined } as const;
      const request = {
        scope,
        until: undefined,
        epoch: undefined,
        overwrite: false,
        prune: false,
        expired: false,
        cascade: false,
        beforeDeletion: false,
        isDryRun: false,
        listsAll: false,
        encryptionKeys: [],
        ...given,
      };
      const ignore = () => undefined;
      const control = {
        workDir: undefined,
        onProgress: ignore,
        onNote: ignore,
        signal: new AbortController().signal,
      };
      const backups = await openBackups(await findBackupSources({ archive }, true), { moments: [] }, control);
      const report = await withHistory(backups, control, (history) =>
        runUndo(request, {
          ...{ history, client: writer, clock, preview: ignore, remark: ignore, onProgress: ignore },
          target: { kind: 'scheduled' },
          view: async () => ({
            archive: { id: history.archive.id, state: 'following', archivedRevision: '0' },
            members: [{ dbSizeBytes: 0, dbSizeInUseBytes: 0, quotaBytes: 2 ** 30 }],
          }),
          audit: async () => undefined,
          protect: ignore,
          previewStop: ignore,
          confirmStop: async () => true,
          onStopped: ignore,
          confirm: async () => {
            await afterPreview?.();
            return true;
          },
        }),
      );
      const { plan, done } = report ?? expect.unreachable('the stop was declined');
      if (done?.failure != null) throw done.failure.cause;
      return { preview: numbers(plan.treatments), result: numbers(done?.outcomes ?? new Map()) };
    },
  };
}

/** Bytes that are special to ranges, terminals or UTF-8. */
const BYTES = [0, 1, 10, 27, 34, 47, 92, 97, 98, 0x7f, 0x9b, 0xc3, 0xa9, 0xe2, 0x80, 0xae, 0xff];

/** Makes one random change of keys under one of the prefixes. */
export async function changeAtRandom(
  etcd3: Etcd3,
  random: RandomStream,
  prefixes: readonly string[],
  lease = '0',
): Promise<void> {
  const bytes = (countMax: number) =>
    Buffer.from(Array.from({ length: random.integer(0, countMax) }, () => random.pick(BYTES)));
  const key = () => Buffer.concat([Buffer.from(random.pick(prefixes)), bytes(2)]);
  if (random.chance(0.1)) {
    const from = key();
    await etcd3.kv.deleteRange({ key: from, range_end: Buffer.concat([from, Buffer.of(0xff)]) });
    return;
  }
  const keys = new Map(
    Array.from({ length: random.integer(1, 12) }, key).map((each) => [each.toString('hex'), each]),
  );
  const success = [...keys.values()].map((each): IRequestOp => {
    if (random.chance(0.2)) return { request_delete_range: { key: each } };
    return {
      request_put: {
        key: each,
        value: bytes(random.pick([0, 4, 3000])),
        lease: random.chance(0.2) ? lease : '0',
      },
    };
  });
  await etcd3.kv.txn({ success });
}
