import { EtcdError } from '../../etcd/port.ts';
import { createReplayClient } from '../../etcd/replay-client.ts';
import { createStreamClient } from '../../etcd/stream-client.ts';
import { watchDefectsOf } from '../../protocol/etcd-versions.ts';
import { isAuthEnabledIn } from '../backend/backend.ts';
import { UNKNOWN_LEASE_TTL_SECONDS } from '../backend/logged-leases.ts';
import { checkedDatabase, databaseIn } from '../backend/snapshot-file.ts';
import { fillFile } from '../bolt/fill-file.ts';
import { openBolt } from '../bolt/reader.ts';
import { ArchiveError } from '../errors.ts';
import type { Proof } from '../format/documents.ts';
import type { Full } from '../log/full.ts';
import { changesAfter, copyFull, type LogNotes, noUsableFull } from './archive-source.ts';
import { type EtcdHost, type EtcdPrograms, type PrivateEtcd, withPrivateEtcd } from './private-etcd.ts';
import { copyWithLeases, type LeaseTimes, leaseTimes, replay, writeReplayBase } from './replay.ts';
import { RestoreError } from './restore-error.ts';
import type { RestoredSnapshot, RestoreOptions } from './restore-options.ts';
import { fullsToTry } from './restore-plan.ts';
import {
  collectProofs,
  createProofCollection,
  type Disagreement,
  disagreementText,
  type ProofReport,
} from './restore-proofs.ts';
import { reportOf } from './restore-report.ts';
import type { WorkFile } from './work-directory.ts';

/** Lifts etcd's request limits, because each revision must be replayed as a single transaction. */
const LARGE_TRANSACTIONS = [
  '--max-txn-ops=4294967295',
  '--max-request-bytes=2147483647',
  '--unsafe-no-fsync',
];

export interface ReplayOptions extends RestoreOptions {
  readonly host: EtcdHost;
  readonly programs: EtcdPrograms;
}

/**
 * Builds a snapshot by starting etcd from a full backup and replaying each later revision as a transaction. This method
 * is slow, but does not depend on etcd's database format. The result is checked against the hashes that the members
 * reported.
 */
export async function restoreByReplay(options: ReplayOptions): Promise<RestoredSnapshot> {
  const { plan, programs, host, work, signal } = options;
  const skipped = [...plan.skipped];
  for await (const full of fullsToTry(plan)) {
    try {
      const { base, ...original } = await makeBase(options, full);
      const replayed = await withPrivateEtcd(
        programs,
        base,
        { host, work, signal, moreArguments: LARGE_TRANSACTIONS },
        async (etcd) => await replayInto(etcd, options, full, original.times),
      );

      const { file: taken, report } = await raise(replayed, options);
      const file = await withOriginal(taken, original, work);
      return { file, report: { ...report, passedOver: skipped, sizeBytes: file.sizeBytes } };
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      skipped.push({ full: full.name, why: error.message });
    }
  }
  throw noUsableFull(plan, skipped);
}

/** What the temporary etcd runs without, and what the result gets back. */
interface Original {
  readonly times: LeaseTimes;
  readonly isAuthEnabled: boolean;
}

/** Converts a full backup into the initial snapshot for the temporary etcd. */
async function makeBase(
  options: RestoreOptions,
  full: Full,
): Promise<Original & { readonly base: WorkFile }> {
  const { work } = options;
  const source = await work.newFile('full');
  try {
    await copyFull(options, full, source);
    const database = await openBolt(databaseIn(source));
    const original = { times: await leaseTimes(database), isAuthEnabled: await isAuthEnabledIn(database) };
    const base = await writeNewFile(work, 'result', async (file) => await writeReplayBase(file, database));
    return { base, ...original };
  } finally {
    await source.remove();
  }
}

/** Replays the log into an etcd that was started from the full backup, and takes a snapshot of the result. */
async function replayInto(
  etcd: PrivateEtcd,
  options: ReplayOptions,
  full: Full,
  times: LeaseTimes,
): Promise<RestoredSnapshot> {
  const { archive, plan, acceptsMismatch, signal } = options;
  const fullRevision = BigInt((await etcd.client.status(signal)).revision);
  // If the database format is unknown, only etcd can read the backup's revision. That is why the check is here.
  if (fullRevision > plan.revision) {
    throw new ArchiveError(
      'missing',
      `revision ${plan.revision} was requested, but full backup ${full.name} was taken later, at revision ${fullRevision}`,
    );
  }
  const notes: LogNotes = { segments: 0, proofs: createProofCollection() };
  const client = createReplayClient({ url: etcd.url }, options.host.clock);
  const changes = changesAfter(options, fullRevision, notes, true);
  const { revision, events, unknownLeases } = await replay(client, changes, {
    after: fullRevision,
    to: plan.revision,
    times,
    signal,
  }).finally(() => client.close());
  await collectProofs(notes.proofs, archive, plan.ancestry, { from: revision, to: revision, signal });
  const proofs = await compareHashes(etcd, notes.proofs.within(1n, revision), signal);
  const [first] = proofs.disagreeing;
  if (first !== undefined && acceptsMismatch !== true) {
    throw new RestoreError(
      'disproved',
      `the replayed data does not match the original cluster: ${disagreementText(first)}`,
      { hint: 'To use the result anyway, pass --accept-mismatch.' },
    );
  }
  const file = await takeSnapshot(etcd, options);
  const made = {
    fullRevision,
    skipped: [],
    segments: notes.segments,
    proofs,
    revision,
    events,
    unknownLeases,
  };
  const { sizeBytes } = file;
  const report = reportOf(options, full, { method: 'replay', ...made, headRevision: revision, sizeBytes });
  return { file, report };
}

async function compareHashes(
  { client }: PrivateEtcd,
  proofs: readonly Proof[],
  signal: AbortSignal,
): Promise<ProofReport> {
  let [agreeing, newestAgreeing]: [number, string | null] = [0, null];
  const disagreeing: Disagreement[] = [];
  const notComparable: { revision: string; why: string }[] = [];
  for (const proof of proofs) {
    const own = await client.hashKv(proof.revision, signal).catch((error: unknown) => {
      if (error instanceof EtcdError && error.code === 'compacted') return null;
      throw error;
    });
    if (own?.compactRevision !== proof.compactRevision) {
      const why = `the recorded hash uses compact revision ${proof.compactRevision}, but the backup uses a different one`;
      notComparable.push({ revision: proof.revision, why });
    } else if (own.hash === proof.hash) {
      agreeing += 1;
      newestAgreeing = proof.revision;
    } else disagreeing.push({ proof, hash: own.hash, knownDefects: watchDefectsOf(proof.etcdVersion) });
  }
  return { agreeing, newestAgreeing, disagreeing, notComparable, leftOut: 0 };
}

/** Only etcd's own tool may know how a revision is stored. It writes no snapshot, so a second etcd takes one. */
async function raise(replayed: RestoredSnapshot, options: ReplayOptions): Promise<RestoredSnapshot> {
  const { programs, raiseBy, signal } = options;
  if (raiseBy === undefined) return replayed;

  return await withPrivateEtcd(programs, replayed.file, options, async (etcd) => {
    const { revision: headRevision } = await etcd.client.status(signal);
    return { file: await takeSnapshot(etcd, options), report: { ...replayed.report, headRevision } };
  });
}

async function takeSnapshot({ url }: PrivateEtcd, { work, host, signal }: ReplayOptions): Promise<WorkFile> {
  const client = createStreamClient({ url }, host.clock);
  try {
    return await writeNewFile(work, 'full', async (file) => await fillFile(file, client.snapshot(signal)));
  } finally {
    client.close();
  }
}

/** Replaces a temporary etcd's snapshot with one that has the original lease TTLs and authentication. */
async function withOriginal(
  taken: WorkFile,
  { times, isAuthEnabled }: Original,
  work: RestoreOptions['work'],
): Promise<WorkFile> {
  try {
    const database = await openBolt(await checkedDatabase(taken));
    const ttlOf = (id: bigint): bigint => times.get(id) ?? UNKNOWN_LEASE_TTL_SECONDS;
    return await writeNewFile(
      work,
      'result',
      async (file) => await copyWithLeases(file, database, ttlOf, isAuthEnabled),
    );
  } finally {
    await taken.remove();
  }
}

/** Creates a file and fills it by calling `write`. Deletes the file if `write` fails. */
async function writeNewFile(
  work: RestoreOptions['work'],
  purpose: 'full' | 'result',
  write: (file: WorkFile) => Promise<unknown>,
): Promise<WorkFile> {
  const file = await work.newFile(purpose);
  try {
    await write(file);
    return file;
  } catch (error) {
    await file.remove();
    throw error;
  }
}
