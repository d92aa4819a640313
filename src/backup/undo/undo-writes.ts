import type { Clock } from '../../base/ports.ts';
import { EtcdError } from '../../etcd/port.ts';
import type { UndoClient, WriteOutcomes } from '../../etcd/undo-port.ts';
import { bufferOf } from '../history/entry.ts';
import { REQUEST_BYTES } from './undo-checks.ts';
import { countKey, type KeyCount, type PlannedWrite, type UndoPlan, type WriteKind } from './undo-plan.ts';

export type Outcome =
  | WriteKind
  /** Somebody else has written the key since the preview. */
  | 'changedSince'
  /** The key's lease has ended since the preview. */
  | 'leaseEnded'
  /** etcd refuses the write, because it exceeds `--max-request-bytes`. */
  | 'tooLarge';

/** What has been written so far. It stays valid if the undo fails. */
export interface UndoResult {
  readonly outcomes: Map<Outcome, KeyCount>;
  /** The latest revision that may contain one of the writes, or `null` if there is none. */
  lastRevision: bigint | null;
}

export interface WriteOptions {
  readonly client: UndoClient;
  readonly clock: Clock;
  readonly onProgress: (done: number, total: number) => void;
  readonly signal: AbortSignal;
}

/** etcd's default limit is 128 operations, and nesting takes one of them. */
const TRANSACTION_WRITES = 127;
/**
 * The garbage collector watches each resource separately, and remembers the UIDs of deleted owners. If it sees an
 * object's dependent before the object, it takes the object's owner for absent. Nothing shows what it has seen.
 */
const STAGE_PAUSE_MS = 2_000;

/** Makes the plan's writes, each only if its key is still as the plan saw it. Repeating a write is harmless. */
export async function writeUndo(plan: UndoPlan, result: UndoResult, options: WriteOptions): Promise<void> {
  const { clock, onProgress, signal } = options;
  let done = 0;
  const send = async (writes: readonly PlannedWrite[]): Promise<void> => {
    await writeTogether(writes, result, options);
    done += writes.length;
    onProgress(done, plan.count);
  };
  for (const stage of plan.stages) {
    if (done > 0) await clock.sleep(STAGE_PAUSE_MS, signal);
    let [batch, batchBytes]: [PlannedWrite[], number] = [[], 0];
    for (const number of stage) {
      const write = await plan.write(number);
      const sizeBytes = 3 * write.key.length + (write.put?.value.length ?? 0);
      if (
        batch.length === TRANSACTION_WRITES ||
        (batch.length > 0 && batchBytes + sizeBytes > REQUEST_BYTES)
      ) {
        await send(batch);
        [batch, batchBytes] = [[], 0];
      }
      batch.push(write);
      batchBytes += sizeBytes;
    }
    await send(batch);
  }
}

/** Splits the writes if the cluster has lower limits, and leaves out those whose lease has just ended. */
async function writeTogether(
  writes: readonly PlannedWrite[],
  result: UndoResult,
  options: WriteOptions,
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
    if (isDone) result.lastRevision = answer.revision;
  }
}

function isAsWanted({ put }: PlannedWrite, found: PlannedWrite['put']): boolean {
  if (put === null || found === null) return put === found;
  return put.lease === found.lease && bufferOf(put.value).equals(found.value);
}
