import { orAborted } from '../../base/deadline.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { PlaceAccess } from './archive-access.ts';

/** Leaves the storage and the processor to a recovery: nothing is pruned, packed, tested or surveyed in an outage. */
export class Housekeeping {
  #calm = new AbortController();
  #over = Promise.withResolvers<void>();

  passed({ outage, recovery }: ClusterRecord): void {
    if (outage !== null || recovery !== null) this.#calm.abort();
    else if (this.#calm.signal.aborted) {
      this.#over.resolve();
      [this.#calm, this.#over] = [new AbortController(), Promise.withResolvers()];
    }
  }

  /** Aborts when the next outage begins, and is aborted during one. */
  get calm(): AbortSignal {
    return this.#calm.signal;
  }

  /** Waits until there is no outage. If one interrupts the work, the work begins anew after it. */
  async run<T>(signal: AbortSignal, work: (within: AbortSignal) => Promise<T>): Promise<T> {
    for (;;) {
      while (this.calm.aborted) await orAborted(signal, this.#over.promise);
      const { calm } = this;
      try {
        const result = await work(AbortSignal.any([signal, calm]));
        if (!calm.aborted) return result;
      } catch (error) {
        if (!calm.aborted || signal.aborted) throw error;
      }
    }
  }

  /** Returns the place with its pruning and its scheduled test under this rule. */
  around<Access extends PlaceAccess>(access: Access): Access {
    const { retain, verification } = access;
    const paused: Pick<PlaceAccess, 'retain' | 'verification'> = {
      retain:
        retain &&
        ((archive, confirmedMs, signal) =>
          this.run(signal, (within) => retain(archive, confirmedMs, within))),
      verification: verification && {
        ...verification,
        run: (archive, signal) => this.run(signal, (within) => verification.run(archive, within)),
      },
    };
    return { ...access, ...paused };
  }
}
