import { formatAge, formatDuration } from '../base/duration.ts';
import { countOf } from '../base/quantities.ts';
import type { Evidence } from './accounting.ts';
import { type DataDigest, digestData } from './data-digest.ts';
import { type Connect, withClient } from './drill-client.ts';
import { DrillError } from './drill-error.ts';
import type { CopySite } from './drill-site.ts';
import { type Patience, until } from './patience.ts';
import type { CopyChecks } from './run-drill.ts';

/** Checks the operator's data and the recovery's report, and plays the operator if the scheduler asks for one. */
export function createCopyChecks(site: CopySite, connect: Connect): CopyChecks {
  /** The data after one drill is the data before the next. */
  let data: DataDigest | null = null;
  let knownReports: readonly string[] = [];
  let approval: string | null = null;
  const digest = (patience: Patience): Promise<DataDigest> =>
    withClient(connect(), (client) => digestData(client, patience));
  const reports = (patience: Patience) => until(patience, 'the recoveries’ reports', () => site.recoveries());

  return {
    prepare: async (patience) => {
      data ??= await digest(patience);
      knownReports = (await reports(patience)).map(({ id }) => id);
      approval = null;
    },
    onView: async ({ recovery: { outlook }, space }) => {
      if (outlook?.state === 'stuck')
        throw new DrillError('unrepairable', 'the scheduler cannot recover the cluster');
      if (space?.relief?.stage === 'fruitless')
        throw new DrillError('unrepairable', 'the scheduler cannot free enough space');
      if (outlook?.state !== 'asking' || approval !== null) return;
      // If the scheduler refuses, it has stopped asking or the next status will ask again.
      approval = await site.faults.approveRecovery().then(
        () => `The scheduler asked, and the drill approved at once: ${outlook.message}`.slice(0, 500),
        () => null,
      );
    },
    conclude: async ({ timeouts = [], note }, patience) => {
      const [before, after] = [data, await digest(patience)];
      data = after;
      const { id = '', result = null } =
        (await reports(patience)).findLast((one) => one.result !== null && !knownReports.includes(one.id)) ??
        {};
      const recovery = result && { id, result };
      const intact = before?.sha256 === after.sha256;
      const { copy, production } = site.timeouts;
      return {
        source: site.source.slice(0, 500),
        recovery,
        memberUrls: (await until(patience, 'the status', () => site.view())).endpoints.client,
        data: { keys: before?.keys ?? 0, bytes: before?.bytes ?? 0, intact },
        timeouts: timeouts.map(({ option, skipped }) => ({
          option,
          drillMs: skipped ? 0 : (copy[option] ?? 0),
          productionMs: production[option] ?? 0,
        })),
        notes: [
          note ?? null,
          approval ?? approvalInProduction(recovery, production['auto-reseed-max-loss']),
        ].filter((text) => text !== null),
        problems: intact
          ? []
          : [
              `the data has changed: it had ${countOf(before?.keys ?? 0, 'key')} with ${before?.bytes} bytes, and now has ${countOf(after.keys, 'key')} with ${after.bytes} bytes`,
            ],
      };
    },
  };
}

function approvalInProduction(
  recovery: Evidence['recovery'],
  limitMs = Number.POSITIVE_INFINITY,
): string | null {
  const loss = recovery?.result.loss;
  if (loss?.kind !== 'possible' || loss.boundMs === null || loss.boundMs <= limitMs) return null;
  return (
    `Production would wait for your approval, because the loss bound of ${formatAge(loss.boundMs)} exceeds ` +
    `--auto-reseed-max-loss (${formatDuration(limitMs)}).`
  );
}
