import { withDeadline } from '../base/deadline.ts';
import { readHint } from '../base/message.ts';
import type { Clock } from '../base/ports.ts';
import { MesosError } from './errors.ts';
import type { MasterSource } from './master-source.ts';
import type { Session } from './session.ts';

/** Timeout for looking up the master addresses. */
const SOURCE_DEADLINE_MS = 30_000;
/** How long to pause if `MasterSource` reports a change but the leading master is still the same. */
const READ_AGAIN_MS = 200;

/**
 * Yields the masters to try, normally starting with `lastLeader`. If `masters` tracks elections through
 * {@link MasterSource.changed}, the elected master comes first and `lastLeader` is only a fallback.
 * @throws MesosError if looking up the masters fails or times out
 */
export async function* candidateMasters(
  clock: Clock,
  lastLeader: string | null,
  masters: MasterSource,
  signal: AbortSignal,
): AsyncGenerator<string> {
  if (masters.changed !== undefined) {
    yield* leadingMasters(clock, lastLeader, masters, signal);
    return;
  }
  if (lastLeader !== null) yield lastLeader;
  for (const base of await readSource(clock, masters, signal)) {
    if (base !== lastLeader) yield base;
  }
}

async function* leadingMasters(
  clock: Clock,
  lastLeader: string | null,
  masters: MasterSource,
  signal: AbortSignal,
): AsyncGenerator<string> {
  let bases: readonly string[];
  try {
    bases = await readSource(clock, masters, signal);
  } catch (error) {
    if (lastLeader === null || signal.aborted) throw error;
    yield lastLeader;
    throw error;
  }
  yield* bases;
  if (bases.length === 0 && lastLeader !== null) yield lastLeader;
}

async function readSource(
  clock: Clock,
  masters: MasterSource,
  signal: AbortSignal,
): Promise<readonly string[]> {
  try {
    return await withDeadline(clock, SOURCE_DEADLINE_MS, signal, (inner) => masters.next(inner));
  } catch (error) {
    if (error instanceof MesosError) throw error;
    if (signal.aborted)
      throw new MesosError('aborted', 'the search for a master was cancelled', { cause: error });
    throw new MesosError('no-master', 'the addresses of the masters could not be read', { cause: error });
  }
}

export function combinedError(failed: readonly MesosError[]): MesosError {
  const [first] = failed;
  if (first === undefined) return new MesosError('no-master', 'no Mesos master is known at the moment');
  if (failed.length === 1) return first;
  const messages = [...new Set(failed.map((error) => error.message))];
  const code = failed.every((error) => error.code === first.code) ? first.code : 'no-master';
  const hint = failed.map(readHint).find((one) => one !== undefined);
  return new MesosError(code, messages.join('; '), {
    cause: first,
    ...(hint === undefined ? {} : { hint }),
  });
}

/** Closes the session when another master is elected, because the old leader may keep its connections open. */
export async function dropOnLeaderChange(
  clock: Clock,
  masters: MasterSource,
  master: string,
  session: Session,
): Promise<void> {
  const { changed } = masters;
  while (changed !== undefined && !session.signal.aborted) {
    await changed(session.signal);
    if (session.signal.aborted) return;
    const bases = await masters.next(session.signal).catch((): readonly string[] => []);
    if (bases.length > 0 && !bases.includes(master)) {
      session.drop(
        new MesosError('connection-lost', `the leading master changed from ${master} to ${bases[0]}`),
      );
      return;
    }
    await clock.sleep(READ_AGAIN_MS, session.signal);
  }
}

/** Waits for `durationMs`, or until another master is elected. */
export async function sleepUntilNewLeader(
  clock: Clock,
  durationMs: number,
  { changed }: MasterSource,
  signal: AbortSignal,
): Promise<void> {
  if (changed === undefined) {
    await clock.sleep(durationMs, signal);
    return;
  }
  const either = new AbortController();
  const within = AbortSignal.any([either.signal, signal]);
  await Promise.race([clock.sleep(durationMs, within), changed(within)]);
  either.abort();
}
