import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { IRequestOp } from 'etcd3';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Archiver } from '../../src/backup/archiver/archiver.ts';
import { type EtcdEvent, readEvent } from '../../src/backup/format/events.ts';
import type { StreamClient } from '../../src/etcd/port.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { contentOf } from '../backup/sample-log.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { clock, until } from '../wait.ts';
import { type ArchiveTarget, archiveEtcd, createArchiveTarget } from './archiving.ts';
import { expectSame, restoreTo } from './checks.ts';
import { type LoneEtcd, startLoneEtcd } from './lone-etcd.ts';
import { findLoss } from './losses.ts';
import { observe } from './workload.ts';

/*
 * Simulates a watch that drops events, as old etcd versions can. The archiver must detect the loss, record a gap and
 * take a new full backup.
 */

const VICTIM = Buffer.from('victim');
const put = (key: string): IRequestOp => ({
  request_put: { key: Buffer.from(key), value: Buffer.from('x'), lease: '0' },
});
const deletion: IRequestOp = { request_delete_range: { key: VICTIM } };

interface Loss {
  readonly what: string;
  /** The operations of one transaction. The watch drops the event for the victim key. */
  readonly operations: readonly IRequestOp[];
  readonly type: EtcdEvent['type'];
  /** True if the next revision reveals the loss, false if only a hash comparison does. */
  readonly isFoundAtOnce: boolean;
  readonly compacts: boolean;
}
const LOSSES: readonly Loss[] = [false, true].flatMap((compacts) => {
  const after = compacts ? ', followed by a compaction' : '';
  return [
    { what: `a revision${after}`, operations: [put('victim')], type: 'put', isFoundAtOnce: true, compacts },
    {
      what: `one put within a revision${after}`,
      operations: [put('a'), put('victim')],
      type: 'put',
      isFoundAtOnce: false,
      compacts,
    },
    {
      what: `one deletion within a revision${after}`,
      operations: [put('a'), deletion],
      type: 'delete',
      isFoundAtOnce: false,
      compacts,
    },
  ] satisfies readonly Loss[];
});

describe('a watch that omits', () => {
  const binary = scenarioEtcd();
  let directory: string;
  let etcd: LoneEtcd;
  let target: ArchiveTarget;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    await mkdir(join(directory, 'data'));
    etcd = await startLoneEtcd(binary, join(directory, 'data'));
    const { clusterId } = await etcd.client.status(AbortSignal.timeout(10_000));
    target = await createArchiveTarget(createMemoryArchiveStore(), clusterId);
  });
  afterEach(async () => {
    await etcd.stop();
    await rm(directory, { recursive: true, force: true });
  });

  const transaction = async (...success: readonly IRequestOp[]): Promise<bigint> =>
    BigInt((await etcd.etcd3.kv.txn({ success: [...success] })).header.revision);
  const awaitProof = async (archiver: Archiver, revision: bigint): Promise<void> => {
    await until('all revisions are archived', 30_000, () => archiver.status().archivedRevision >= revision);
    await until(
      'the hash of the revision is archived',
      30_000,
      () => BigInt(archiver.status().lastProof?.revision ?? 0) >= revision,
    );
  };

  test.for(LOSSES)(
    '$what: the loss is detected, recorded as a gap, and filled by a full backup',
    async (loss) => {
      const stop = new AbortController();
      const archiver = archiveEtcd(
        target,
        etcd.url,
        {
          generation: 1,
          connect: (url) => omitVictim(createStreamClient({ url }, clock), loss.type),
          limits: { segmentMs: 0, proofMs: 50 },
        },
        stop.signal,
      );
      try {
        await until('the first full backup', 30_000, () => archiver.status().lastFull);
        const before = await transaction(put('b'), put(loss.type === 'delete' ? 'victim' : 'c'));
        const seenBefore = await observe(etcd.etcd3);
        await awaitProof(archiver, before);
        const lost = await transaction(...loss.operations);
        const after = await transaction(put('d'));
        if (loss.compacts) await etcd.client.compact(String(after), true, AbortSignal.timeout(10_000));
        await awaitProof(archiver, await transaction(put('e')));
        await until('no full backup is pending', 30_000, () => archiver.status().fullWanted === null);
        const atOnce = archiver.status().gaps.filter(({ reason }) => reason === 'lost');
        expect(atOnce).toEqual(
          loss.isFoundAtOnce ? [{ reason: 'lost', from: String(lost), to: String(lost) }] : [],
        );
        stop.abort();
        await archiver.ended;

        expect(await findLoss(target, { etcd, generation: 2, directory })).not.toBeNull();
        const gap = (await contentOf(target)).gaps.at(-1) ?? expect.fail('there is no gap');
        expect(BigInt(gap.from)).toBe(lost);
        expect(BigInt(gap.to)).toBeGreaterThanOrEqual(lost);
        const { backend, snapshot } = await restoreTo(target.archive, before, directory);
        await expectSame(backend, seenBefore);
        await snapshot.remove();
        await expect(restoreTo(target.archive, lost, directory)).rejects.toMatchObject({
          code: 'unreachable',
        });
      } finally {
        stop.abort();
        await archiver.ended;
      }
    },
  );
});

/** Wraps a client so that its watch drops the victim key's events of the given type. */
function omitVictim(client: StreamClient, type: EtcdEvent['type']): StreamClient {
  const isLost = (bytes: Uint8Array): boolean => {
    const event = readEvent(bytes);
    return event.type === type && VICTIM.equals(event.key);
  };
  return {
    ...client,
    watchAll: async function* (startRevision, signal) {
      for await (const response of client.watchAll(startRevision, signal)) {
        const events = [...response.events].filter((event) => !isLost(event));
        // Skip a response that lost all its events, because it would look like a progress notification.
        if (events.length > 0 || response.events.length === 0) yield { ...response, events };
      }
    },
  };
}
