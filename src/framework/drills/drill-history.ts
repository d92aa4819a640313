import { jsonOf } from '../../base/body.ts';
import { keepNewest } from '../../base/newest-entries.ts';
import { LOG_ENTRIES_MAX, type StateStore } from '../../base/ports.ts';
import { createWorkQueue } from '../../base/work-queue.ts';
import { type DrillReport, drillReportSchema } from '../../protocol/api/drill-report.ts';

/** The newest reports of drills, which are kept in the state store. The methods reject with a `StateStoreError`. */
export interface DrillHistory {
  /** The reports, oldest first, or `null` if they have not been read yet. */
  readonly known: readonly DrillReport[] | null;
  list(): Promise<readonly DrillReport[]>;
  /**
   * Stores a report in the place of an earlier one with the same ID.
   * @param reportOf receives that earlier report, and returns `null` to store nothing
   */
  put(id: string, reportOf: (earlier: DrillReport | undefined) => DrillReport | null): Promise<void>;
}

export function createDrillHistory(store: Pick<StateStore, 'read' | 'append'>): DrillHistory {
  const inOrder = createWorkQueue();
  let reports: Map<string, DrillReport> | null = null;

  const load = async (): Promise<Map<string, DrillReport>> => {
    reports ??= new Map(
      (await store.read('drills'))
        .flatMap((entry) => drillReportSchema.safeParse(jsonOf(entry)).data ?? [])
        .map((report) => [report.id, report]),
    );
    return reports;
  };

  return {
    get known() {
      return reports === null ? null : [...reports.values()];
    },
    list: async () => [...(reports ?? (await inOrder(load))).values()],
    put: (id, reportOf) =>
      inOrder(async () => {
        const stored = await load();
        const report = reportOf(stored.get(id));
        if (report === null || JSON.stringify(report) === JSON.stringify(stored.get(id))) return;
        await store.append('drills', JSON.stringify(report));
        stored.set(id, report);
        keepNewest(stored, LOG_ENTRIES_MAX);
      }),
  };
}
