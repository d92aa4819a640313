import type { Readable, Writable } from 'node:stream';
import { SECOND_MS } from '../../base/duration.ts';
import type { Clock } from '../../base/ports.ts';

const SECONDS = 30;

export interface Terminal {
  /** `null` if this process may not read keys. */
  readonly keys: (Readable & { setRawMode(isRaw: boolean): unknown }) | null;
  readonly screen: Writable;
}

/** For a command that scripts run on a terminal: `y` or silence agrees, and any other key declines. */
export async function agreesUnlessStopped(
  question: string,
  { keys, screen }: Terminal,
  clock: Clock,
): Promise<boolean> {
  const answered = new AbortController();
  let isAgreed = true;
  const onKeys = (chunk: Buffer): void => {
    // An end of input that was waiting in the terminal arrives as a zero byte.
    const typed = chunk.toString().replaceAll('\0', '');
    if (typed === '' || answered.signal.aborted) return;

    isAgreed = /^y/i.test(typed);
    answered.abort();
  };
  keys?.setRawMode(true);
  keys?.on('data', onKeys);

  for (let left = SECONDS; left > 0 && !answered.signal.aborted; left -= 1) {
    screen.write(`\r${question} Yes in ${left}s (y: now, any other key: no) `);
    await clock.sleep(SECOND_MS, answered.signal);
  }

  keys?.off('data', onKeys).pause();
  keys?.setRawMode(false);
  screen.write('\n');
  return isAgreed;
}
