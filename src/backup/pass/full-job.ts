import { withDeadline } from '../../base/deadline.ts';
import { CodedError, describeError, hasCode } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import { fullDataKey, fullName } from '../format/object-keys.ts';
import { dropFull, type Full, type FullOptions, putSnapshot, revisionOf, takeFull } from '../log/full.ts';
import { AbandonedSnapshotError } from '../snapshot/snapshot-stream.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { type FullRequest, REPEAT } from './full-needs.ts';
import { HOLDOFF_MS, repeated } from './next-job.ts';
import { syncResults, withTest } from './test-job.ts';
import type { FullSource, OfferedSnapshot, Upkeep, UpkeepState } from './upkeep-state.ts';

interface Attempt {
  readonly source: FullSource;
  readonly full: FullOptions;
  readonly requests: readonly FullRequest[];
  readonly signal: AbortSignal;
}

const WASTED_BYTES_MIN = 4 * 1024 * 1024;
const PROBE_MS_MAX = 30_000;

/** One attempt at a full backup, for all needs and requests. Rejects only on a bug. */
export async function takeOne(
  upkeep: Upkeep,
  source: FullSource,
  reason: string,
  signal: AbortSignal,
): Promise<void> {
  const { state, target, clock, logger } = upkeep;
  const { requests, newest: before } = state;
  const causes = [...requests, ...state.needs].flatMap(({ cause }) => cause ?? []);
  state.requests = [];
  state.needs = state.needs.map((need) => ({ ...need, isTried: true }));

  const { generation, admitFull } = source;
  const full = { archive: target.archive, epoch: target.epoch, generation, admitFull, clock, reason };
  const result = await takeAndTest(upkeep, { source, full, requests, signal }).catch((cause: Error) => {
    const error = cause instanceof AbandonedSnapshotError ? holdOff(upkeep, cause) : cause;
    if (state.abandoned !== null && state.needs.length === 0) state.needs = [REPEAT];

    state.fullProblem = `the full backup failed: ${describeError(error)}`;
    if (!signal.aborted) logger.warn('failed to take a full backup', { reason, problem: state.fullProblem });
    return error;
  });

  // A need may stay open after a backup, for example because the member was lagging.
  const isStored = state.newest !== before;
  const isDone = isStored && !state.needs.some(({ isTried }) => isTried);
  const endedAtMs = clock.monotonicMs();
  state.work = undefined;
  state.failures = { count: isDone ? 0 : state.failures.count + 1, endedAtMs };
  for (const cause of causes) state.repeats.set(cause, repeated(state, cause, isStored, endedAtMs));

  dropRepeatedRequests(state);
  for (const { settle } of requests) settle(result);
  if (!(result instanceof Error)) state.isTestAsked ||= requests.length > 0;
  else if (!(result instanceof CodedError) && !signal.aborted) throw result;
}

/** A host repeats these for as long as they hold. */
export function dropRepeatedRequests(state: UpkeepState): void {
  state.requests = state.requests.filter(({ cause }) => cause === undefined);
}

export function releaseOffer(state: UpkeepState): void {
  state.offer?.release();
  state.offer = null;
}

/** Resolves with an error if the backup fails its test. It is kept: the fault may lie with this host or release. */
async function takeAndTest(upkeep: Upkeep, attempt: Attempt): Promise<Full | Error> {
  const { state, policy, clock, logger, onFull } = upkeep;
  const offer = attempt.requests.length === 0 ? state.offer : null;
  const onFirst = state.newest === null ? policy.onFirstFull : undefined;
  // Only a test that passes ends the failure of the backup before.
  const hasFailed = state.results.tests.some(
    ({ full, problems }) => full === state.newest?.name && problems.length > 0,
  );
  const isTested =
    hasFailed || onFirst !== undefined || [...state.needs, ...attempt.requests].some(({ verify }) => verify);
  const bytesBefore = state.logBytes;

  const full = await (offer === null ? takeNew(upkeep, attempt) : storeOffer(state, offer.snapshot, attempt));
  state.wasted = 0;
  releaseOffer(state);
  const failure = isTested ? await testFull(upkeep, full, attempt.signal) : null;

  state.newest = full;
  state.newestAtMs = clock.monotonicMs();
  state.countedFromMs = Infinity;
  state.logBytes = state.loggedRevision > revisionOf(full) ? state.logBytes - bytesBefore : 0;
  state.needs = state.needs.filter(({ isMet, isTried = false }) => !isMet(full, isTried && offer === null));
  state.fullProblem = failure?.message ?? null;
  state.isPruningDue = true;

  const { revision, sizeBytes, reason } = full.document;
  const verified = isTested && failure === null;
  logger.info('a full backup was taken', { name: full.name, revision, sizeBytes, reason, verified });
  if (failure === null) onFirst?.(full);
  else logger.warn('failed to verify a full backup', { problem: failure.message });
  onFull?.();
  return failure ?? full;
}

/** The offer outlasts a store that fails, because it costs etcd nothing, and etcd may be gone by the next try. */
async function storeOffer(
  state: UpkeepState,
  snapshot: OfferedSnapshot,
  { full, signal }: Attempt,
): Promise<Full> {
  try {
    return await putSnapshot({ ...full, startedAtMs: snapshot.startedAtMs }, snapshot, signal);
  } catch (error) {
    const isFinal = error instanceof AbandonedSnapshotError || hasCode(error, 'exists');
    const mayPass = error instanceof ArchiveStoreError && !isFinal;
    if (!mayPass || !(await snapshot.stream.saved().catch(() => null))) releaseOffer(state);
    throw error;
  }
}

async function takeNew({ state, policy }: Upkeep, attempt: Attempt): Promise<Full> {
  const { source, full, requests, signal } = attempt;
  await liftHoldoff(state, attempt);

  const memberUrl = await source.member(signal);
  if (memberUrl === null) throw new ArchiveError('missing', 'no member is available to take a snapshot from');

  const onProgress = (doneBytes: number): void => {
    state.work = { what: 'reading a full backup', memberUrl, doneBytes };
  };
  // A routine backup goes to full speed as soon as somebody waits for one, or the archive needs one.
  const restIfRoutine = async (): Promise<void> => {
    if (state.requests.length + state.needs.length === 0) await policy.pace?.rest();
  };
  const rest = policy.pace !== undefined && requests.length === 0 ? restIfRoutine : undefined;

  const client = source.connect(memberUrl);
  try {
    return await takeFull(
      { ...full, client, createSnapshotFile: source.createSnapshotFile, onProgress, rest },
      signal,
    );
  } catch (error) {
    if (error instanceof ArchiveStoreError && (state.work?.doneBytes ?? 0) >= WASTED_BYTES_MIN)
      state.wasted += 1;
    throw error;
  } finally {
    client.close();
  }
}

/** Returns the error that says what has happened, and what comes next. */
function holdOff({ state, target, clock }: Upkeep, cause: Error): Error {
  const until = new Date(clock.wallMs() + HOLDOFF_MS).toISOString();
  const error = new ArchiveStoreError(
    'unavailable',
    `${describeError(cause)}. To spare etcd, the next one waits until ${until}, and until ${target.archive.store.place} accepts writes`,
  );

  state.abandoned = { atMs: clock.monotonicMs(), error };
  return error;
}

/** Rejects while snapshots must still wait. The probe has no `full.json`, so pruning deletes it if this does not. */
async function liftHoldoff(state: UpkeepState, { full, signal }: Attempt): Promise<void> {
  const { archive, epoch, generation, clock } = full;
  if (state.abandoned === null) return;

  const { atMs, error } = state.abandoned;
  if (clock.monotonicMs() < atMs + HOLDOFF_MS) throw error;

  const key = fullDataKey(epoch.document.epoch, fullName(clock.wallMs() - 1, generation));
  await withDeadline(clock, PROBE_MS_MAX, signal, async (within) => {
    await archive.store.put(key, Uint8Array.of(0), { ifAbsent: true, signal: within });
    await archive.store.remove(key, within).catch(() => undefined);
  }).catch(() => {
    throw error;
  });
  state.abandoned = null;
}

/** Returns why the backup is not verified, or `null` if it is. Deletes the backup and rejects if it is damaged. */
async function testFull(upkeep: Upkeep, full: Full, signal: AbortSignal): Promise<ArchiveError | null> {
  const { state, target, policy, clock } = upkeep;
  const problem = await policy
    .testRestore(target.archive, full, signal, ({ step, done }) => {
      state.work = { what: `test restore, ${step}`, doneBytes: done };
    })
    .catch(async (error: unknown) => {
      if (error instanceof ArchiveError) await dropFull(target.archive, full, signal);
      throw error;
    });

  const problems =
    problem === null ? [] : [`full backup ${full.name} was stored, but is not verified: ${problem}`];
  const test = {
    atMs: clock.wallMs(),
    full: full.name,
    revision: String(revisionOf(full)),
    proofsCompared: 0,
    problems,
  };
  state.results = withTest(state.results, test);
  await syncResults(upkeep);
  return problems[0] === undefined ? null : new ArchiveError('unverified', problems[0]);
}
