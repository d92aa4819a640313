import { assert } from '../../base/assert.ts';
import { orAborted } from '../../base/deadline.ts';
import {
  type CopyProgress,
  NOTHING_COPIED,
  type SecondLocation,
  type SecondWriter,
} from '../second-location.ts';

/** Gives the second location the spool, for a host without the lock. It needs no member (rules F8 and F11). */
export class AppendJob implements SecondWriter {
  readonly pause = { firstMs: 500, msMax: 10_000 };
  readonly #second: SecondLocation;

  constructor(second: SecondLocation) {
    this.#second = second;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { takeOverCopy } = this.#second.shared;
    assert(takeOverCopy !== undefined, 'a host without the lock can take the second location over');

    await orAborted(signal, takeOverCopy(signal));
    this.#second.isAppended = true;
    this.#second.halted = null;
  }

  onFailure(error: unknown): 'failing' {
    this.#second.noteFailure(error);
    return 'failing';
  }

  progress(): CopyProgress {
    return NOTHING_COPIED;
  }
}
