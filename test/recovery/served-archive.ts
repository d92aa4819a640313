import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Hono } from 'hono';
import { expect, type TestContext } from 'vitest';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import type { Archive } from '../../src/backup/log/archive.ts';
import { revisionOf, takeFull } from '../../src/backup/log/full.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createGateway } from '../../src/framework/recovery/gateway.ts';
import type { RecoverySource } from '../../src/framework/recovery/recovery-ports.ts';
import { createTickets } from '../../src/framework/recovery/tickets.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Order } from '../../src/protocol/orders.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import { newRecovery } from '../../src/reconcile/recovery/new-recovery.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { withGateway } from '../../src/runtime/scheduler/gateway-route.ts';
import { createArchiveTarget } from '../archive/archiving.ts';
import { never, sampleWriter } from '../backup/sample-log.ts';
import { record, seat } from '../framework/fixtures.ts';
import type { SupervisedMember } from '../real-etcd/supervised-member.ts';
import { clock } from '../wait.ts';

export interface ArchiveAhead {
  readonly archive: Archive;
  /** The last revision in the log. */
  readonly revision: bigint;
}

/**
 * Takes a full backup of a member, and logs `count` later revisions that the member does not have. Each revision
 * creates a key with the given value.
 */
export async function archiveAheadOf(
  context: TestContext,
  member: SupervisedMember,
  { count, value }: { readonly count: number; readonly value: Buffer },
): Promise<ArchiveAhead> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
  context.onTestFinished(async () => await rm(directory, { recursive: true, force: true }));
  const { clusterId } = (await member.status()).probe ?? expect.fail('etcd does not respond');
  const target = await createArchiveTarget(await openDirectoryArchiveStore(directory), clusterId);
  const client = createStreamClient({ url: clientUrlOf(member.launch) }, clock);
  context.onTestFinished(() => client.close());
  const full = await takeFull({ ...target, generation: 1, client, clock, reason: 'a test' }, never);
  const log = await sampleWriter(target, 1, { segmentBytesMax: 16 * 2 ** 20 });
  await log.writeGap({ reason: 'begin', from: '1', to: String(revisionOf(full)) });
  const last = revisionOf(full) + BigInt(count);
  for (let revision = revisionOf(full) + 1n; revision <= last; revision += 1n) {
    await log.write({ atMs: clock.wallMs(), leases: [], revisions: [putAt(revision, value)] });
  }
  await log.close();
  return { archive: target.archive, revision: last };
}

function putAt(revision: bigint, value: Buffer): RevisionEvents {
  const keyValue = encodeFields([
    [1, Buffer.from(`later-${revision}`)],
    [2, revision],
    [3, revision],
    [4, 1n],
    [5, value],
  ]);
  return { revision, events: [encodeFields([[2, keyValue]])] };
}

/**
 * Serves the archive as a scheduler does during a recovery. Returns what a `build` job needs to read it.
 * @param snapshot is served in its place, as the file of `--initial-snapshot`
 */
export async function serveArchive(
  context: TestContext,
  archive: Archive,
  snapshot?: RecoverySource,
): Promise<Order['access']> {
  const request = { cluster: 'c', epoch: 2, kind: 'restore', by: 'ann', freshId: 'a', wallMs: 1 } as const;
  const current = record({ seats: [seat()], recovery: newRecovery(request) });
  const app = withGateway(new Hono(), () => gateway);
  const server = await startApiServer(() => app, { listen: '127.0.0.1', port: 0 });
  context.onTestFinished(async () => await server.close());
  const schedulerUrl = `http://127.0.0.1:${server.port}`;
  const tickets = createTickets({ clock, orderKey: createOrderKey().key, recovery: { schedulerUrl } });
  const gateway = createGateway({
    clock,
    tickets,
    record: () => current,
    archiving: { openSource: () => Promise.resolve(archive) },
    recovery: {
      initialSnapshot: snapshot
        ? { place: 'a test', check: async () => {}, open: async () => snapshot }
        : null,
      oldMember: () => Promise.reject(new Error('there is no move')),
    },
  });
  // The tickets of the other jobs are signed at time 0, and all orders must agree on the scheduler's clock.
  return { ...tickets.issue(current, snapshot ? 'initial-snapshot' : 'archive', seat().task), sentAtMs: 0 };
}
