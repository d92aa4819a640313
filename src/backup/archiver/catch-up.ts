import { orAborted } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { StreamClient } from '../../etcd/port.ts';
import { type EtcdBackend, openBackend } from '../backend/backend.ts';
import { laterOf } from '../backend/revision-key.ts';
import { HASH_BYTES } from '../backend/snapshot-file.ts';
import { readWholeFile } from '../bolt/read-whole-file.ts';
import { ArchiveError } from '../errors.ts';
import { readLastStored } from '../follow/history-end.ts';
import { eventsSizeBytes } from '../format/batch.ts';
import type { RevisionEvents } from '../format/events.ts';
import { createHashCheck } from '../log/full-data.ts';
import type { UpkeepPass } from '../pass/upkeep-pass.ts';
import type { CreateSnapshotFile, LocalSnapshot } from '../snapshot/local-snapshot.ts';
import { SnapshotStream } from '../snapshot/snapshot-stream.ts';
import { readStoredEvents } from '../snapshot/stored-events.ts';
import type { ArchiverLimits } from './archiver-limits.ts';
import { startHeadStart } from './head-start.ts';
import type { ArchiveSource, Backlog, BacklogReader } from './revision-watcher.ts';
import { createWatchAssembly } from './watch-assembly.ts';

export interface CatchUpOptions {
  readonly clusterId: string;
  readonly members: (signal: AbortSignal) => Promise<readonly ArchiveSource[]>;
  readonly connect: (url: string) => StreamClient;
  readonly createSnapshotFile?: CreateSnapshotFile | undefined;
  /** Makes a full backup of the same snapshot. */
  readonly fulls?: Pick<UpkeepPass, 'takeAlong'>;
  readonly limits: Pick<ArchiverLimits, 'backlogMin' | 'waitingBytesMax'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stopping: AbortSignal;
}

/** For each response of this many revisions, etcd decodes all that remain, under the lock that every write needs. */
const RESPONSE_REVISIONS = 1_000;
/** Decoding a revision under that lock counts as at least this much of a snapshot, which takes no lock. */
const REVISION_BYTES_MIN = 8 * 1024;
/** The watcher needs less than this to choose how it reads a backlog. */
const CHOICE_MS_MAX = 5_000;
const PLAIN_RESPONSE = { created: false, cancelled: false, cancelReason: '', compactRevision: 0n };

/**
 * Reads a long backlog from a snapshot, because the cost of a replay grows with the square of its length (rule H11).
 *
 *     snapshot ─► the local disk ─┬─► the missed revisions ─► the queue, then what a watch has collected meanwhile
 *                                 └─► a full backup
 *
 * The revisions do not wait for the backup, so they reach the spool even if the store hangs.
 */
export class CatchUp implements BacklogReader {
  readonly #options: CatchUpOptions;
  #revisionBytes = REVISION_BYTES_MIN;
  /** The end of a backlog that could not be read. What is left of it is replayed, so a failure costs one snapshot. */
  #failedRevision = 0n;

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** After a long absence, a backup is usually due. It waits this long at the start, so that one snapshot serves both. */
  async fullDelayMs(logEnd: bigint): Promise<number> {
    const { members, limits, stopping } = this.#options;
    const isFarAhead = ({ revision = 0n }: ArchiveSource): boolean => revision - logEnd >= limits.backlogMin;

    return logEnd > 0n && (await members(stopping)).some(isFarAhead) ? CHOICE_MS_MAX : 0;
  }

  isCheaper(
    next: bigint,
    newest: bigint,
    dbSizeBytes: number,
    sample: readonly RevisionEvents[] = [],
  ): boolean {
    const { createSnapshotFile, limits } = this.#options;
    const count = Number(newest - next) + 1;
    if (count < limits.backlogMin || next <= this.#failedRevision || createSnapshotFile === undefined)
      return false;

    if (sample.length > 0) {
      const sampleBytes = sample.reduce((sum, { events }) => sum + eventsSizeBytes(events), 0);
      this.#revisionBytes = Math.max(REVISION_BYTES_MIN, sampleBytes / sample.length);
    }

    const rounds = count / RESPONSE_REVISIONS;
    return ((rounds + 1) / 2) * count * this.#revisionBytes > dbSizeBytes;
  }

  async read(backlog: Backlog, signal: AbortSignal): Promise<void> {
    const { connect, fulls, clock, logger, stopping } = this.#options;
    const { status } = backlog;
    const { next } = backlog.position();
    const span = { from: String(next), to: status.revision };
    logger.info('reading the missed revisions from a snapshot', span);

    const client = connect(backlog.url);
    const snapshot = new SnapshotStream({ ...this.#options, client, status }, stopping);
    let backup = Promise.resolve();

    try {
      const continuesLog = (await client.continuesAfter?.(next - 1n, signal)) ?? true;
      await snapshot.startSaving();
      const taking = fulls?.takeAlong(
        { status, stream: snapshot, startedAtMs: clock.wallMs() },
        `revisions ${span.from} to ${span.to} were missed`,
        stopping,
      );
      backup = taking ?? backup;

      const backend = await openSaved(await orAborted(signal, snapshot.saved()), BigInt(status.revision));
      await noteLastRevision(backend, client);

      const gapEnd = continuesLog ? backend.compactRevision : laterOf(backend.compactRevision, next);
      if (gapEnd >= next) backlog.skip({ reason: 'compacted', from: span.from, to: String(gapEnd) });

      await this.#queueAndWatch(backend, backlog, signal);
      this.#failedRevision = 0n;
    } catch (error) {
      this.#failedRevision = BigInt(status.revision);
      const problem = describeError(error);
      if (!signal.aborted) logger.warn('the missed revisions are replayed instead', { ...span, problem });
    }

    void backup.finally(() => {
      snapshot.close();
      client.close();
    });
  }

  /** The queue may take the missed revisions slowly, and a new backlog must not build up meanwhile. */
  async #queueAndWatch(backend: EtcdBackend, backlog: Backlog, signal: AbortSignal): Promise<void> {
    const { limits, clock } = this.#options;
    // The missed revisions must not get a later time than those that follow them.
    const atMs = clock.wallMs();

    const members = (): Promise<readonly ArchiveSource[]> => Promise.resolve([{ url: backlog.url }]);
    const watch = { members, firstRevision: backend.revision, bytesMax: limits.waitingBytesMax };
    const headStart = startHeadStart({ ...this.#options, ...watch }, signal);

    try {
      await queueStored(backend, backlog, atMs);
      for (const arrival of headStart.take()) await backlog.add(arrival);
    } finally {
      headStart.take();
    }
  }
}

/** Reads the file back, so that its hash covers the disk as well as the network. */
async function openSaved(file: LocalSnapshot, revisionMin: bigint): Promise<EtcdBackend> {
  const hashes = createHashCheck('the snapshot');
  for await (const part of readWholeFile(file)) hashes.update(part);
  hashes.assertSealed();

  const readAt: LocalSnapshot['readAt'] = (target, offset) => file.readAt(target, offset);
  const backend = await openBackend({ sizeBytes: file.sizeBytes - HASH_BYTES, readAt });
  if (backend.revision >= revisionMin) return backend;

  throw new ArchiveError(
    'corrupt',
    `the snapshot ends at revision ${backend.revision}, before ${revisionMin}`,
  );
}

/** Each later watch must continue the snapshot, and not only the log before it (rule F2). */
async function noteLastRevision(backend: EtcdBackend, client: StreamClient): Promise<void> {
  const from = laterOf(backend.revision, backend.compactRevision + 1n);
  client.noteEvents?.(await readLastStored(backend, from));
}

/** Queues the missed revisions, with the checks of a watch. Rejects if one is missing, or contradicts the log. */
async function queueStored(backend: EtcdBackend, backlog: Backlog, atMs: number): Promise<void> {
  const { status } = backlog;
  const { next, lastEvents } = backlog.position();

  const isComparable = lastEvents.length > 0 && next - 1n > backend.compactRevision;
  const assembly = createWatchAssembly(status.clusterId, next, lastEvents);
  const header = {
    ...PLAIN_RESPONSE,
    clusterId: status.clusterId,
    memberId: status.memberId,
    revision: backend.revision,
  };

  const add = async (events: readonly Uint8Array[], isFragment: boolean): Promise<void> => {
    const { revisions, leases, ending } = assembly.take({ ...header, events, isFragment });
    if (ending !== null)
      throw new ArchiveError('corrupt', `the snapshot does not continue revision ${assembly.next - 1n}`);
    await backlog.add({ atMs, leases, revisions });
  };

  for await (const events of readStoredEvents(backend, isComparable ? next - 1n : next))
    await add(events, true);

  // Like a progress notification, this completes the last revision, and shows whether one is missing.
  await add([], false);
}
