import type { Place } from '../../archiving/places.ts';
import { keysIn, setKeysAside } from '../../backup/copy/copy-keys.ts';
import { TLS_KEY } from '../../backup/format/object-keys.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import { withDeadline } from '../../base/deadline.ts';
import { DAY_MS } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import { archivedTlsSchema, type TlsRecord } from '../../protocol/record/tls-record.ts';
import type { Authorities, KeyPacking } from '../../protocol/tls/authority.ts';
import { mayOverwriteKeys } from '../../reconcile/places/last-copies.ts';
import { PLACE_WORDS } from '../../reconcile/places/sight.ts';
import type { SeenKeys } from '../../reconcile/places/without-record.ts';
import type { AfterPass } from '../after-pass.ts';
import type { CommandQueue } from '../command-queue.ts';
import { idsOf, namesAll } from './authority-keeper.ts';

/** Keeps a copy of the CAs' keys and of the list of certificates in each place, and takes back what was lost. */
export interface TlsArchiver extends AfterPass {
  /** Why no place has a current copy, or `null`. */
  problem(): string | null;
  /** Whether a place that has not answered yet may still have one of the CAs' keys that the scheduler lacks (rule E7). */
  isSeeking(tls: TlsRecord | undefined): boolean;
}

export interface TlsArchiverOptions {
  readonly authorities: Authorities | undefined;
  readonly places: readonly Place[];
  readonly commands: Pick<CommandQueue, 'submit'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onChange: () => void;
}

const NO_COPY = 'with --archive, and an --order-key-file elsewhere, the archive keeps another';
const CHECK_MS = 60_000;
const RETRY_MS = 5_000;
const ATTEMPT_MS_MAX = 60_000;
/** After this long, a key counts as missing although a place cannot be read. */
const SEEK_MS_MAX = 60_000;

/** Looks at a place's keys, and takes those among `ids`. Rejects if the storage fails. */
export async function lookAtKeys(
  store: ArchiveStore,
  packing: KeyPacking | undefined,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly seen: SeenKeys; readonly bytes: Buffer | null }> {
  const bytes = await keysIn(store, signal);
  if (bytes === null) return { seen: { kind: 'absent' }, bytes };
  const note = await packing?.unpack(bytes, ids);
  if (note != null) return { seen: { kind: 'holds', tls: archivedTlsSchema.parse(JSON.parse(note)) }, bytes };
  const key = packing === undefined ? 'without --order-key-file' : `with the order key ${packing.keyFile}`;
  return {
    seen: { kind: 'unreadable', problem: `${TLS_KEY} in ${store.place} cannot be opened ${key}` },
    bytes,
  };
}

export function createTlsArchiver(options: TlsArchiverOptions): TlsArchiver {
  const { authorities, places } = options;
  const packing = authorities?.packing;
  if (authorities === undefined || packing === undefined || places.length === 0)
    return { afterPass: () => undefined, problem: () => NO_COPY, isSeeking: () => false };
  const shared: Shared = { ...options, authorities, packing, packed: null };
  // Each place has its own keeper, so that none can hold up another.
  const keepers = places.map((place) => keeperOf(place, shared));
  return {
    afterPass: (pass) => {
      for (const one of keepers) one.afterPass(pass);
    },
    problem: () => {
      const problems = keepers.map((one) => one.problem());
      if (!packing.isKeyApart) return NO_COPY;
      return problems.includes(null) ? null : problems.join('; ');
    },
    isSeeking: (tls) => keepers.some((one) => one.isSeeking(tls)),
  };
}

interface Shared extends TlsArchiverOptions {
  readonly authorities: Authorities;
  readonly packing: KeyPacking;
  /** The newest state and its bytes, so that all places get the same file. */
  packed: { readonly state: string; readonly bytes: Uint8Array } | null;
}

function keeperOf(place: Place, shared: Shared): TlsArchiver {
  const { authorities, packing, commands, clock, log } = shared;
  let problem: string | null = null;
  let hasRecalled = false;
  let settledFor: string | null = null;
  let dueMs = 0;
  /** A bucket gets the keys again every day, so that no lifecycle rule freezes or deletes them. */
  let renewalMs = 0;
  /** Until when the place's answer is awaited, by the ID of each CA whose key it was asked for. */
  const awaitedUntilMs = new Map<string, number>();

  const put = async (store: ArchiveStore, bytes: Uint8Array, signal: AbortSignal): Promise<true> => {
    await store.put(TLS_KEY, bytes, { ifAbsent: false, signal });
    renewalMs = clock.monotonicMs() + DAY_MS;
    return true;
  };

  /** Returns whether the place is up to date. */
  const settle = async (
    { tls, recovery }: ClusterRecord,
    isComplete: boolean,
    signal: AbortSignal,
  ): Promise<boolean> => {
    const ids = idsOf(tls);
    for (const id of ids)
      if (!awaitedUntilMs.has(id)) awaitedUntilMs.set(id, clock.monotonicMs() + SEEK_MS_MAX);

    const store = (await place.open(signal))?.store;
    const found = store && (await lookAtKeys(store, packing, ids, signal));
    for (const id of ids) awaitedUntilMs.set(id, Number.NEGATIVE_INFINITY);
    if (store === undefined || found === undefined) return false;

    const { seen, bytes } = found;
    const archived = seen.kind === 'holds' ? seen.tls : null;
    if (tls?.signer == null) {
      if (tls === undefined && archived !== null && isComplete && recovery === null)
        await store.remove(TLS_KEY, signal);
      return true;
    }
    const state = archivedTlsSchema.parse({ ...tls, atMs: 0 });
    const text = JSON.stringify(state);
    const isSame = text === JSON.stringify({ ...archived, atMs: 0 });
    if (isSame && bytes !== null) shared.packed ??= { state: text, bytes };
    if (archived !== null && !isSame && !hasRecalled) {
      await commands.submit({ kind: 'certificate', verb: 'recall', archived });
      hasRecalled = true;
      return false;
    }
    hasRecalled = true;
    // A record with a lower revision may be an old copy, which has yet to learn from the members.
    if (tls.revision < (archived?.revision ?? 0) && !isComplete) return true;
    if (isSame && bytes !== null)
      return (
        !store.capabilities.mayExpire || clock.monotonicMs() < renewalMs || (await put(store, bytes, signal))
      );
    if (!authorities.held().some(({ id }) => id === tls.signer?.id)) return false;
    const note = JSON.stringify({ ...state, atMs: clock.wallMs() });
    if (!mayOverwriteKeys(seen, tls)) await setKeysAside(store, bytes, signal);
    if (shared.packed?.state !== text) shared.packed = { state: text, bytes: packing.pack(ids, note) };
    return await put(store, shared.packed.bytes, signal);
  };

  return {
    afterPass({ record, seen, signal, wakeIn }) {
      if (dueMs === Number.POSITIVE_INFINITY || isUninstalling(record)) return;
      const isComplete = namesAll(record, seen);
      const basis = JSON.stringify([{ ...record.tls, change: null }, isComplete, record.archive?.made]);
      if (basis === settledFor && clock.monotonicMs() < dueMs) return wakeIn(dueMs - clock.monotonicMs());
      [settledFor, dueMs] = [basis, Number.POSITIVE_INFINITY];
      const finish = (isDone: boolean, why: string | null): void => {
        if (why !== null && why !== problem && !signal.aborted)
          log.warn('the ca’s key is not archived', { problem: why });
        problem = why;
        dueMs = clock.monotonicMs() + (isDone ? CHECK_MS : RETRY_MS);
        shared.onChange();
      };
      withDeadline(
        clock,
        ATTEMPT_MS_MAX,
        signal,
        async (within) => await settle(record, isComplete, within),
      ).then(
        (isDone) => finish(isDone, null),
        (error: unknown) =>
          finish(false, `${PLACE_WORDS[place.name]} cannot be used: ${describeError(error)}`),
      );
    },
    problem: () => problem,
    isSeeking: (tls) =>
      idsOf(tls).some(
        (id) =>
          clock.monotonicMs() < (awaitedUntilMs.get(id) ?? Number.POSITIVE_INFINITY) &&
          authorities.held().every((one) => one.id !== id),
      ),
  };
}
