import { isDamage } from '../../backup/errors.ts';
import { TLS_KEY } from '../../backup/format/object-keys.ts';
import { type ArchiveStore, readWhole } from '../../backup/store/store-port.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import { RECORD_BYTES_MAX } from '../../protocol/record/stored-record.ts';
import { type ArchivedTls, archivedTlsSchema } from '../../protocol/record/tls-record.ts';
import type { Authorities, KeyPacking } from '../../protocol/tls/authority.ts';
import type { Observation } from '../../reconcile/observation.ts';
import type { Archiving } from '../archiving/archiving.ts';
import type { CommandQueue } from '../command-queue.ts';
import { namesAll } from './authority-keeper.ts';

/** Keeps a copy of the CAs' keys and of the list of certificates in the archive, and takes back what was lost. */
export interface TlsArchiver {
  /** Call this with the stored record. Returns the time until it must be called again. */
  passed(record: ClusterRecord, seen: Pick<Observation, 'members'>, signal: AbortSignal): number;
  /** Why the archive has no current copy, or `null`. */
  problem(): string | null;
}

export interface TlsArchiverOptions {
  readonly authorities: Authorities | undefined;
  /** `null` if no archive is configured. */
  readonly archiving: Pick<Archiving, 'open' | 'copy'> | null;
  readonly commands: Pick<CommandQueue, 'submit'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onChange: () => void;
}

const NO_COPY = 'with --archive, and an --order-key-file elsewhere, the archive keeps another';
const CHECK_MS = 60_000;
const RETRY_MS = 5_000;
const ATTEMPT_MS_MAX = 60_000;

/** Takes the keys among `ids` from the archive. Returns `null` if it has no copy that this order key opens. */
export async function readArchivedTls(
  store: ArchiveStore,
  packing: KeyPacking,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<ArchivedTls | null> {
  if ((await store.head(TLS_KEY, signal)) === null) return null;
  const bytes = await readWhole(store, TLS_KEY, { bytesMax: 2 * RECORD_BYTES_MAX, signal }).catch(
    (error: unknown) => {
      if (isDamage(error)) return null;
      throw error;
    },
  );
  const note = bytes && (await packing.unpack(bytes, ids));
  return note === null ? null : archivedTlsSchema.parse(JSON.parse(note));
}

export function createTlsArchiver(options: TlsArchiverOptions): TlsArchiver {
  const { authorities, archiving, commands, clock, log } = options;
  const packing = authorities?.packing;
  if (authorities === undefined || packing === undefined || archiving === null)
    return { passed: () => Number.POSITIVE_INFINITY, problem: () => NO_COPY };
  let problem: string | null = null;
  let hasRecalled = false;
  let settledFor: string | null = null;
  let dueMs = 0;

  /** Returns whether the archive is up to date. */
  const settle = async (
    { tls }: ClusterRecord,
    isComplete: boolean,
    signal: AbortSignal,
  ): Promise<boolean> => {
    const store = (await archiving.open(signal))?.store;
    if (store === undefined) return false;
    const ids = tls?.authorities.map(({ id }) => id) ?? [];
    const archived = await readArchivedTls(store, packing, ids, signal);
    if (tls?.signer == null) {
      if (tls === undefined && archived !== null && isComplete) await store.remove(TLS_KEY, signal);
      return true;
    }
    const state = archivedTlsSchema.parse({ ...tls, atMs: archived?.atMs ?? 0 });
    const isSame = JSON.stringify(state) === JSON.stringify(archived);
    if (archived !== null && !isSame && !hasRecalled) {
      await commands.submit({ kind: 'certificate', verb: 'recall', archived });
      hasRecalled = true;
      return false;
    }
    hasRecalled = true;
    // A record with a lower revision may be an old copy, which has yet to learn from the members.
    if (isSame || (tls.revision < (archived?.revision ?? 0) && !isComplete)) return true;
    if (!authorities.held().some(({ id }) => id === tls.signer?.id)) return false;
    const note = JSON.stringify({ ...state, atMs: clock.wallMs() });
    await store.put(TLS_KEY, packing.pack(ids, note), { ifAbsent: false, signal });
    return true;
  };

  /** Runs beside {@link settle}, so that neither place can hold up the other. */
  const recallFromCopy = async ({ tls }: ClusterRecord, signal: AbortSignal): Promise<void> => {
    if (tls?.signer == null || authorities.held().some(({ id }) => id === tls.signer?.id)) return;
    const store = (await archiving.copy?.open(signal))?.store;
    const ids = tls.authorities.map(({ id }) => id);
    const archived = store && (await readArchivedTls(store, packing, ids, signal));
    if (archived != null) await commands.submit({ kind: 'certificate', verb: 'recall', archived });
  };

  return {
    passed(record, seen, signal) {
      if (dueMs === Number.POSITIVE_INFINITY || isUninstalling(record)) return Number.POSITIVE_INFINITY;
      const isComplete = namesAll(record, seen);
      const basis = JSON.stringify([{ ...record.tls, change: null }, isComplete, record.archive?.made]);
      if (basis === settledFor && clock.monotonicMs() < dueMs) return dueMs - clock.monotonicMs();
      [settledFor, dueMs] = [basis, Number.POSITIVE_INFINITY];
      const finish = (isDone: boolean, why: string | null): void => {
        if (why !== null && why !== problem && !signal.aborted)
          log.warn('the ca’s key is not archived', { problem: why });
        problem = why;
        dueMs = clock.monotonicMs() + (isDone ? CHECK_MS : RETRY_MS);
        options.onChange();
      };
      withDeadline(clock, ATTEMPT_MS_MAX, signal, (within) => recallFromCopy(record, within)).catch(
        (error: unknown) =>
          log.warn('failed to look for the ca’s key in the copy', { problem: describeError(error) }),
      );
      withDeadline(
        clock,
        ATTEMPT_MS_MAX,
        signal,
        async (within) => await settle(record, isComplete, within),
      ).then(
        (isDone) => finish(isDone, null),
        (error: unknown) => finish(false, `the archive cannot be used: ${describeError(error)}`),
      );
      return Number.POSITIVE_INFINITY;
    },
    problem: () => (packing.isKeyApart ? problem : NO_COPY),
  };
}
