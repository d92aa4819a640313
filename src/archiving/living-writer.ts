import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import { findLogEnd } from '../backup/log/log-end.ts';
import { readSign, type SignOfLife } from '../backup/log/sign-of-life.ts';
import { orAborted, withDeadline } from '../base/deadline.ts';
import { formatAge, MINUTE_MS } from '../base/duration.ts';
import { joinMessages, type Message, option, sentences } from '../base/message.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { runningClock } from '../base/running-clock.ts';
import { WATCHING } from '../protocol/released-sentences.ts';
import { SIGN_MS } from './life-keeper.ts';

/** Long enough for one sign of life to be late or lost. */
export const WATCH_MS = 2 * SIGN_MS + 5_000;
/** A command gives up after this long if the places do not answer. */
export const WATCH_MS_MAX = 5 * MINUTE_MS;
const LOOK_MS = 3_000;
const LOOK_MS_MAX = 5_000;

export interface WatchOptions {
  readonly archives: readonly Archive[];
  /** The newest epoch in any place. */
  readonly epoch: number;
  readonly onWait: (wait: { code: 'archive-watched' | 'archive-in-use'; message: Message }) => void;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Resolves once nobody has been seen to write to the places (rule H8). If somebody has, it asks until `signal` aborts. An
 * exit would lead to one restart after another, until one of them met a pause of the living scheduler.
 */
export async function awaitNoWriter(options: WatchOptions, signal: AbortSignal): Promise<void> {
  const { archives, epoch, onWait, clock, log } = options;
  const onWatch = (hasSigns: boolean): void => {
    const places = archives.map(({ store }) => store.place).join(' and ');
    const limit = hasSigns
      ? ''
      : '. Release 0.5 and earlier leave no signs of life, so their cluster goes unnoticed while it is idle';
    const watching = `${WATCHING} ${places} for ${formatAge(WATCH_MS)}, in case the cluster still lives${limit}`;
    log.info('the restore waits', { reason: watching });
    onWait({ code: 'archive-watched', message: watching });
  };
  const written = await findWriter({ archives, epoch, clock, onWatch }, signal);
  if (written === null) return;

  const message = joinMessages([
    `nothing is restored, because a scheduler still writes to ${written.store.place}. `,
    sentences`To rehearse, start with ${option('--rehearse-into')} DIRECTORY, which only reads the backups. `,
    sentences`To replace that cluster, stop it and restart. If it cannot be stopped, add ${option('--take-over-epoch', String(epoch))}, which ends its backups`,
  ]);
  log.error('the restore needs an answer', { reason: message });
  onWait({ code: 'archive-in-use', message });
  await orAborted(signal, new Promise<never>(() => undefined));
}

/**
 * Returns the first archive that somebody is seen to write to, or `null` after {@link WATCH_MS} without a write.
 * @param options.onWatch called when the watch begins. The archive of an uninstalled cluster needs none.
 */
export async function findWriter(
  options: Pick<WatchOptions, 'archives' | 'epoch' | 'clock'> & {
    readonly onWatch: (hasSigns: boolean) => void;
    /** Whether the writer is known to leave every sign of life, so that its log need not be read. */
    readonly alwaysSigns?: boolean;
  },
  signal: AbortSignal,
): Promise<Archive | null> {
  const { archives, epoch, onWatch, alwaysSigns = false } = options;
  const clock = runningClock(options.clock);
  const look = async (): Promise<Traces[]> =>
    await Promise.all(archives.map((archive) => tracesIn(archive, alwaysSigns, clock, signal)));
  const first = await look();
  if (first.some(({ sign }) => sign?.hasEnded === true && sign.epoch === epoch)) return null;

  onWatch(first.some(({ sign }) => sign != null));
  // Time counts only from a look that has seen something, up to another (rule E7).
  let [sinceMs, untilMs] = [first.some(isSeen) ? clock.monotonicMs() : Number.POSITIVE_INFINITY, 0];
  while (untilMs - sinceMs < WATCH_MS) {
    await clock.sleep(LOOK_MS, signal);
    signal.throwIfAborted();
    const [atMs, traces] = [clock.monotonicMs(), await look()];
    if (traces.some(isSeen)) [sinceMs, untilMs] = [Math.min(sinceMs, atMs), atMs];
    // While the store is away, a follower can leave no sign either, and its spool should not be passed over.
    else if (alwaysSigns) sinceMs = Number.POSITIVE_INFINITY;
    const written = archives.find((_, at) => {
      first[at] = { ...traces[at], ...first[at] };
      return JSON.stringify({ ...first[at], ...traces[at] }) !== JSON.stringify(first[at]);
    });
    if (written !== undefined) return written;
  }
  return null;
}

/** What every writer changes, of any release. A field is absent if it could not be read. */
interface Traces {
  readonly sign?: SignOfLife | null;
  readonly logEnd?: string;
}

const isSeen = (traces: Traces): boolean => Object.keys(traces).length > 0;

async function tracesIn(
  archive: Archive,
  alwaysSigns: boolean,
  clock: Clock,
  signal: AbortSignal,
): Promise<Traces> {
  const attempt = (read: (within: AbortSignal) => Promise<Traces>): Promise<Traces> =>
    withDeadline(clock, LOOK_MS_MAX, signal, read).catch(() => ({}));
  const reading = attempt(async (within) => ({ sign: await readSign(archive, within) }));
  if (alwaysSigns && isSeen(await reading)) return await reading;

  const [sign, logEnd] = await Promise.all([
    reading,
    attempt(async (within) => {
      const newest = (await scanEpochs(archive, within)).sound.at(-1);
      return newest ? { logEnd: (await findLogEnd(archive, newest, within)).position.hash } : {};
    }),
  ]);
  return { ...sign, ...logEnd };
}
