import type { Clock } from '../base/ports.ts';
import { EtcdError } from '../etcd/port.ts';
import type { UndoClient, WriteOutcomes } from '../etcd/undo-port.ts';
import { bufferOf } from './history/entry.ts';
import { countKey, type KeyCount } from './key-counts.ts';
import type { Cause, Step } from './kubernetes/misfits.ts';
import { isMarked } from './kubernetes/objects.ts';
import type { UndoPlan } from './plan.ts';
import type { PlannedWrite, PlannedWrites } from './planned-writes.ts';
import type { FitCheck, Verdict } from './reading/fit-check.ts';
import { REQUEST_BYTES } from './refusals.ts';
import type { WriteKind } from './treatment.ts';

export type Outcome =
  | WriteKind
  /** Somebody else has written the key since the preview. */
  | 'changedSince'
  /** The key's lease has ended since the preview. */
  | 'leaseEnded'
  /** etcd refuses the write, because it exceeds `--max-request-bytes`. */
  | 'tooLarge'
  /** The cluster has changed since the preview, so that the write would do harm or would not last. */
  | 'unsafe'
  /** The object's mark for deletion was not removed, and it is counted as `changedSince` too. */
  | 'stillMarked'
  /** The object was written, and is counted as such too. */
  | 'deletedAgain';

/** What has been written so far. It stays valid if the undo fails. */
export interface UndoResult {
  readonly outcomes: Map<Outcome, KeyCount>;
  /** Every key that is `unsafe`, and every key that is `deletedAgain`. */
  readonly leftOut: Map<Step, Cause>;
  readonly deletedAgain: string[];
  /** The latest revision that may contain one of the writes, or `null` if there is none. */
  lastRevision: bigint | null;
}

export interface WriteOptions {
  readonly client: UndoClient;
  readonly clock: Clock;
  readonly remark: (text: string) => void;
  readonly onProgress: (done: number, total: number) => void;
  readonly signal: AbortSignal;
}

/** etcd's default limit is 128 operations, and nesting takes one of them. */
const TRANSACTION_WRITES = 127;
/** A controller that objects to an object acts within this time. */
export const OBSERVE_MS = 5_000;

/**
 * Makes the plan's writes, each only if its key is still as the plan saw it, and each object only if it still fits the
 * cluster. Repeating a write is harmless.
 * @param startRevision the cluster's revision before the first write
 */
export async function writeUndo(
  plan: UndoPlan,
  {
    fit,
    writes,
    startRevision,
  }: { readonly fit: FitCheck; readonly writes: PlannedWrites; readonly startRevision: bigint },
  result: UndoResult,
  options: WriteOptions,
): Promise<void> {
  const { clock, onProgress, signal } = options;
  let done = 0;
  const writeAll = async (numbers: readonly number[], onWritten?: Writing['onWritten']): Promise<void> => {
    for await (const batch of batchesOf(writes, numbers)) {
      await writeTogether(batch, result, { ...options, onWritten });
      done += batch.length;
      onProgress(done, plan.count);
    }
  };
  await writeAll(plan.plainWrites);
  let verdict: Verdict | null = null;
  for (const [at, { pauseMs, steps }] of plan.stages.entries()) {
    if (pauseMs > OBSERVE_MS) options.remark('Waiting for Kubernetes to notice the definitions.');
    if (pauseMs > 0) await clock.sleep(pauseMs, signal);
    // Between two prunes, any delay would let controllers change the objects that are next.
    if (verdict === null || pauseMs > 0) {
      const remaining = plan.stages.slice(at).flatMap((stage) => stage.steps);
      verdict = await fit.judge(remaining, result.leftOut, startRevision);
      for (const [step, cause] of verdict.misfits) result.leftOut.set(step, cause);
    }
    const unwritten = new Map<string, Step>();
    for (const step of steps) {
      if (result.leftOut.has(step)) countKey(result.outcomes, 'unsafe', step.key);
      else if (verdict.overtaken.has(step)) countKey(result.outcomes, 'changedSince', step.key);
      else unwritten.set(step.key, step);
    }
    await writeAll(
      [...unwritten.values()].map(({ write }) => write),
      (key, revision) => {
        const step = unwritten.get(bufferOf(key).toString());
        if (step !== undefined && unwritten.delete(step.key)) fit.noteWritten(step, revision);
      },
    );
    const { overtaken } = verdict;
    for (const step of steps) {
      const isSkipped = unwritten.has(step.key) || overtaken.has(step);
      if (isSkipped && step.wanted && step.found && isMarked(step.found))
        countKey(result.outcomes, 'stillMarked', step.key);
    }
    if (unwritten.size > 0) verdict = null;
  }
}

async function* batchesOf(writes: PlannedWrites, numbers: readonly number[]): AsyncGenerator<PlannedWrite[]> {
  let [batch, batchBytes]: [PlannedWrite[], number] = [[], 0];
  for (const number of numbers) {
    const write = await writes.read(number);
    const sizeBytes = 3 * write.key.length + (write.put?.value.length ?? 0);
    if (batch.length === TRANSACTION_WRITES || (batch.length > 0 && batchBytes + sizeBytes > REQUEST_BYTES)) {
      yield batch;
      [batch, batchBytes] = [[], 0];
    }
    batch.push(write);
    batchBytes += sizeBytes;
  }
  if (batch.length > 0) yield batch;
}

interface Writing extends WriteOptions {
  readonly onWritten: ((key: Uint8Array, revision: bigint) => void) | undefined;
}

/** Splits the writes if the cluster has lower limits, and leaves out those whose lease has just ended. */
async function writeTogether(
  writes: readonly PlannedWrite[],
  result: UndoResult,
  options: Writing,
): Promise<void> {
  const { client, signal } = options;
  const [only, second] = writes;
  if (only === undefined) return;
  let answer: WriteOutcomes;
  try {
    answer = await client.writeIf(writes, signal);
  } catch (error) {
    const code = error instanceof EtcdError ? error.code : null;
    if (code !== 'request-too-large' && code !== 'lease-not-found') throw error;
    if (second === undefined) {
      countKey(result.outcomes, code === 'request-too-large' ? 'tooLarge' : 'leaseEnded', only.key);
      return;
    }
    const half = writes.length >>> 1;
    await writeTogether(writes.slice(0, half), result, options);
    await writeTogether(writes.slice(half), result, options);
    return;
  }
  for (const [at, write] of writes.entries()) {
    const found = answer.outcomes[at] ?? null;
    // The key is also as wanted if an earlier attempt was applied, but its answer was lost.
    const isDone = found === 'written' || isAsWanted(write, found);
    countKey(result.outcomes, isDone ? write.kind : 'changedSince', write.key);
    if (!isDone) continue;
    result.lastRevision = answer.revision;
    options.onWritten?.(write.key, answer.revision);
  }
}

function isAsWanted({ put }: PlannedWrite, found: PlannedWrite['put']): boolean {
  if (put === null || found === null) return put === found;
  return put.lease === found.lease && bufferOf(put.value).equals(found.value);
}
