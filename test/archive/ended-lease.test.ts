import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { ENDED_LEASE_TTL_SECONDS } from '../../src/backup/backend/logged-leases.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { contentOf, never } from '../backup/sample-log.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { clock, until } from '../wait.ts';
import type { FlatOptions } from './archiving.ts';
import { archiveEtcd, createArchiveTarget } from './archiving.ts';
import { expectedLeases, leasesLoggedAsEnded, restoreTo } from './checks.ts';
import { startLoneEtcd } from './lone-etcd.ts';
import { observe } from './workload.ts';

const TTL_SECONDS = 7200n;
const [KEPT, REVOKED] = [1n, 2n];

/** Connects to etcd, but delays every TTL request until `released` resolves. */
function withLateTtls(released: Promise<void>): FlatOptions['connect'] {
  return (url) => {
    const client = createStreamClient({ url }, clock);
    return {
      ...client,
      leaseTtl: async (id, signal) => {
        await released;
        return await client.leaseTtl(id, signal);
      },
    };
  };
}

test('a lease that is revoked before the archiver reads its TTL is restored as ended', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-ended-lease-'));
  onTestFinished(async () => await rm(directory, { recursive: true, force: true }));
  await mkdir(join(directory, 'data'));
  const { etcd3, client, url, stop } = await startLoneEtcd(scenarioEtcd(), join(directory, 'data'));
  onTestFinished(stop);
  const target = await createArchiveTarget(
    createMemoryArchiveStore(),
    (await client.status(never)).clusterId,
  );
  const [revocation, shutdown] = [Promise.withResolvers<void>(), new AbortController()];
  const archiver = archiveEtcd(target, url, { connect: withLateTtls(revocation.promise) }, shutdown.signal);
  onTestFinished(async () => {
    revocation.resolve();
    shutdown.abort();
    await archiver.ended;
  });
  await until('the first full backup', 30_000, () => archiver.status().lastFull);

  const granted = new Map([KEPT, REVOKED].map((id) => [id, TTL_SECONDS]));
  for (const ID of [KEPT, REVOKED].map(String)) {
    await etcd3.leaseClient.leaseGrant({ ID, TTL: String(TTL_SECONDS) });
    await etcd3.kv.put({ key: Buffer.from(`key-${ID}`), lease: ID });
  }
  const seen = await observe(etcd3);
  await etcd3.leaseClient.leaseRevoke({ ID: String(REVOKED) });
  revocation.resolve();
  await until('a write has taken both TTLs into the log', 30_000, async () => {
    await etcd3.kv.put({ key: Buffer.from('later') });
    return (await contentOf(target)).leases.length === 2;
  });

  const { backend, snapshot } = await restoreTo(target.archive, seen.revision, directory);
  onTestFinished(async () => await snapshot.close());
  expect(await Readable.from(backend.leases()).toArray()).toMatchObject([
    { id: KEPT, ttlSeconds: TTL_SECONDS },
    { id: REVOKED, ttlSeconds: ENDED_LEASE_TTL_SECONDS },
  ]);
  // The other tests accept this TTL for the revoked lease only.
  const expected = expectedLeases(seen, granted, await leasesLoggedAsEnded(target, new Set([REVOKED])));
  const ttl = String(ENDED_LEASE_TTL_SECONDS);
  expect({ ttl, keys: [`key-${REVOKED}`] }).toEqual(expected[String(REVOKED)]);
  expect({ ttl, keys: [`key-${KEPT}`] }).not.toEqual(expected[String(KEPT)]);
});
