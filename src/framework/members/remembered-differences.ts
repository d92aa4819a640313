import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import type { Clock, StateStore } from '../../base/ports.ts';
import { comparedDataSchema } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { DataComparison } from './data-comparison.ts';

const entrySchema = z.object({ cluster: z.string(), epoch: z.number(), compared: comparedDataSchema });
type Entry = z.infer<typeof entrySchema>;

const RETRY_MS = 10_000;

/** Stores when members begin and cease to differ, so that the next scheduler reports it until it has compared them. */
export function rememberDifferences(
  comparison: DataComparison,
  store: Pick<StateStore, 'append' | 'read'>,
  clock: Clock,
): DataComparison {
  let last: Entry | null | 'unread' = 'unread';
  let record: ClusterRecord | null = null;
  let busyUntilMs = 0;

  const remembered = (): Entry['compared'] | null => {
    if (last === 'unread' || last?.cluster !== record?.cluster || last?.epoch !== record?.epoch.number)
      return null;
    return last === null || last.compared.differing.length === 0 ? null : last.compared;
  };

  const synchronize = async ({ cluster, epoch, uninstall }: ClusterRecord): Promise<void> => {
    if (last === 'unread') {
      const entries = await store.read('comparisons');
      last = entries.flatMap((entry) => entrySchema.safeParse(jsonOf(entry)).data ?? []).at(-1) ?? null;
      if (remembered() !== null) comparison.demandScan();
    }
    const compared = comparison.newest();
    if (compared === null || uninstall !== null) return;
    if (compared.differing.join() === (remembered()?.differing.join() ?? '')) return;
    const entry = { cluster, epoch: epoch.number, compared };
    await store.append('comparisons', JSON.stringify(entry));
    last = entry;
  };

  return {
    ...comparison,
    newest: () => comparison.newest() ?? remembered(),
    passed: (pass) => {
      record = pass.record;
      comparison.passed(pass);
      if (clock.monotonicMs() < busyUntilMs) return;
      busyUntilMs = Number.POSITIVE_INFINITY;
      // A store that fails shows as `state-not-stored` once the record changes.
      void synchronize(record).then(
        () => (busyUntilMs = 0),
        () => (busyUntilMs = clock.monotonicMs() + RETRY_MS),
      );
    },
  };
}
