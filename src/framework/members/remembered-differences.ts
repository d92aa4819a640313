import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import type { Clock, StateStore } from '../../base/ports.ts';
import { type ComparedData, comparedDataSchema } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { SeenData } from '../../reconcile/members/comparison.ts';

const entrySchema = z.object({
  cluster: z.string(),
  epoch: z.number(),
  compared: comparedDataSchema.nullable(),
  suspects: z.array(z.string()).optional(),
  copies: z.array(z.string()).default([]),
  snapshots: z.record(z.string(), z.string()).default({}),
});

interface Known extends Pick<SeenData, 'suspects' | 'copies'> {
  readonly compared: ComparedData | null;
  /** The index of the last snapshot that has made a member a copy, by seat ID. */
  readonly snapshots: Readonly<Record<string, string>>;
}

const NOTHING: Known = { compared: null, suspects: [], copies: [], snapshots: {} };
const RETRY_MS = 10_000;

const keyOf = ({ compared, suspects, copies, snapshots }: Known): string =>
  JSON.stringify([compared?.differing ?? [], suspects, copies, snapshots]);

/** Stores what is known against the members' data, so that the next scheduler knows it before it has compared them. */
export class RememberedDifferences {
  known = NOTHING;
  /** Until then, it is not known which members are copies. */
  isRead = false;
  readonly #store: Pick<StateStore, 'append' | 'read'>;
  readonly #clock: Clock;
  #stored = keyOf(NOTHING);
  #epoch: number | null = null;
  #busyUntilMs = 0;

  constructor(store: Pick<StateStore, 'append' | 'read'>, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  note(changes: Partial<Known>): void {
    this.known = { ...this.known, ...changes };
  }

  keepUpWith(record: ClusterRecord): void {
    if (record.epoch.number !== (this.#epoch ?? record.epoch.number))
      [this.known, this.#stored] = [NOTHING, keyOf(NOTHING)];
    this.#epoch = record.epoch.number;
    if (this.#clock.monotonicMs() < this.#busyUntilMs) return;
    this.#busyUntilMs = Number.POSITIVE_INFINITY;
    // A store that fails shows as `state-not-stored` once the record changes.
    void this.#synchronize(record).then(
      () => (this.#busyUntilMs = 0),
      () => (this.#busyUntilMs = this.#clock.monotonicMs() + RETRY_MS),
    );
  }

  async #synchronize({ cluster, epoch, uninstall }: ClusterRecord): Promise<void> {
    if (!this.isRead) {
      const entries = await this.#store.read('comparisons');
      const last = entries.flatMap((entry) => entrySchema.safeParse(jsonOf(entry)).data ?? []).at(-1);
      this.isRead = true;
      if (last?.cluster === cluster && last.epoch === this.#epoch) {
        const differing = last.compared?.differing ?? [];
        const { suspects = differing, copies, snapshots } = last;
        const compared = differing.length > 0 ? last.compared : null;
        this.#stored = keyOf({ compared, suspects, copies, snapshots });
        this.known = {
          compared,
          suspects,
          snapshots,
          copies: [...new Set([...copies, ...this.known.copies])],
        };
      }
    }
    const { known } = this;
    if (uninstall !== null || keyOf(known) === this.#stored) return;
    await this.#store.append('comparisons', JSON.stringify({ cluster, epoch: epoch.number, ...known }));
    this.#stored = keyOf(known);
  }
}
