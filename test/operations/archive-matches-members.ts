import { expect } from 'vitest';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { openArchive } from '../../src/backup/log/archive.ts';
import type { ArchiveSurvey } from '../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { etcd3For } from '../../src/runtime/drills/etcd3-client.ts';
import { createWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { expectSame, restoreTo } from '../archive/checks.ts';
import { observe } from '../archive/workload.ts';
import { never } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { endpointAt } from '../member-access.ts';
import { clock, until } from '../wait.ts';
import { type OperationsTrial, PHASE_MS_MAX } from './trial.ts';

/** Lists the name and metadata of every full backup in the archive. */
export async function fullsIn(archive: string) {
  const { stdout } = await runCli(['backup', 'list', '--archive', archive, '--json']);
  const { epochs } = JSON.parse(stdout) as Pick<ArchiveSurvey, 'epochs'>;
  return epochs.flatMap(({ fulls }) => fulls.map(({ name, document }) => ({ name, ...document })));
}

/**
 * Checks that the archive's log has no gaps and that a restore matches every member's keys and hash. Also checks that
 * replaying the log from the older full backup at revision `fullBefore` matches the proofs. Call this function after
 * the last write.
 */
export async function expectArchiveMatchesMembers(
  trial: OperationsTrial,
  archiveDirectory: string,
  fullBefore: string | null,
): Promise<void> {
  await until('the archive to have all revisions', PHASE_MS_MAX, async () => {
    const { archive } = await trial.scheduler().view();
    const isComplete = archive !== null && archive.archivedRevision === archive.seenRevision;
    return (
      isComplete && archive.state === 'following' && archive.lastProof?.revision === archive.seenRevision
    );
  });
  const store = await openDirectoryArchiveStore(archiveDirectory, { readOnly: true });
  const archive = await openArchive(store, { archiveId: null, owner: trial.record().cluster }, never);
  const { epochs, problems } = await verifyArchive(archive, {
    work: createWorkDirectory(trial.directory),
    signal: never,
  });
  expect(problems).toEqual([]);
  expect(epochs.map(({ gaps, runs }) => [gaps.map(({ reason }) => reason), runs.length])).toEqual([
    [['begin'], 1],
  ]);
  const [first] = epochs
    .flatMap(({ restorable }) => restorable)
    .filter(({ fromRevision }) => fromRevision === fullBefore);
  expect(first?.proofs?.disagreeing).toEqual([]);
  expect(first?.proofs?.agreeing).toBeGreaterThan(0);

  const { backend, report, snapshot } = await restoreTo(archive, null, trial.directory);
  expect(report.proofs.disagreeing).toEqual([]);
  for (const seat of trial.record().seats) {
    const endpoint = endpointAt(clientUrlOf(seat));
    const { ca = '', cert = '', key = '' } = endpoint.identity?.() ?? {};
    const tls = { ca: Buffer.from(ca), cert: Buffer.from(cert), key: Buffer.from(key) };
    const [client, otherClient] = [
      createEtcdClient(endpoint, clock),
      etcd3For({ url: endpoint.url, tls, user: null }),
    ];
    try {
      const data = await observe(otherClient);
      expect(String(data.revision)).toBe(report.revision);
      await expectSame(backend, data);
      const { hash, compactRevision } = await client.hashKv(report.revision, AbortSignal.timeout(10_000));
      expect((await hashKv(backend, { compactRevision: BigInt(compactRevision) })).hash, seat.slot).toBe(
        hash,
      );
    } finally {
      client.close();
      otherClient.close();
    }
  }
  await snapshot.remove();
}
