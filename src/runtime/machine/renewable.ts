import { isDeepStrictEqual } from 'node:util';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { sharedRead } from './shared-read.ts';

/** The content of files that may be replaced while we run. If they become unusable, the last content stays. */
export interface Renewable<T> {
  /** Returns the same object until the content changes. Starts to read the files if that is due. */
  readonly current: () => T;
  /** Reads the files now. Never rejects. */
  refresh(): Promise<void>;
}

interface RenewableOptions<T> {
  readonly read: () => Promise<T>;
  readonly refreshMs: number;
  readonly onChange: () => void;
  /** Is not called again while the problem stays the same. */
  readonly onProblem: (error: unknown) => void;
}

/** Rejects if the first read does. */
export async function openRenewable<T>(options: RenewableOptions<T>, clock: Clock): Promise<Renewable<T>> {
  let content = await options.read();
  let readAtMs = clock.monotonicMs();
  let problem: string | null = null;
  const read = sharedRead(clock, options.read);

  const refresh = async (): Promise<void> => {
    readAtMs = clock.monotonicMs();
    try {
      const found = await read();
      problem = null;
      if (isDeepStrictEqual(found, content)) return;

      content = found;
      options.onChange();
    } catch (error) {
      if (problem !== describeError(error)) options.onProblem(error);
      problem = describeError(error);
    }
  };

  const current = (): T => {
    if (clock.monotonicMs() - readAtMs >= options.refreshMs) void refresh();
    return content;
  };
  return { current, refresh };
}
