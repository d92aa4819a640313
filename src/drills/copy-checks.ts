import { formatAge, formatDuration } from '../base/duration.ts';
import { countOf } from '../base/quantities.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import type { Evidence } from './accounting.ts';
import { type DataDigest, digestData } from './data-digest.ts';
import { type Connect, withClient } from './drill-client.ts';
import { DrillError } from './drill-error.ts';
import type { CopySite } from './drill-site.ts';
import { type Patience, until } from './patience.ts';
import type { CopyChecks } from './run-drill.ts';

/** The scheduler may find a way out when it has read another source. */
const STUCK_MS_MAX = 10_000;

/** Checks the operator's data and the recovery's report, and plays the operator if the scheduler asks for one. */
export function createCopyChecks(site: CopySite, connect: Connect): CopyChecks {
  /** The data after one drill is the data before the next. */
  let data: DataDigest | null = null;
  let knownReports: readonly string[] = [];
  let approval: string | null = null;
  let stuckSinceMs: number | null = null;
  const digest = (patience: Patience): Promise<DataDigest> =>
    withClient(connect(), (client) => digestData(client, patience));
  const reports = (patience: Patience) => until(patience, 'the recoveries’ reports', () => site.recoveries());

  return {
    prepare: async (patience) => {
      data ??= await digest(patience);
      knownReports = (await reports(patience)).map(({ id }) => id);
      approval = null;
    },
    onView: async (view) => {
      const { outlook } = view.recovery;
      const deadEnd = deadEndIn(view);
      stuckSinceMs = deadEnd === null ? null : (stuckSinceMs ?? view.atMs);
      if (stuckSinceMs !== null && view.atMs - stuckSinceMs > STUCK_MS_MAX)
        throw new DrillError('unrepairable', `the scheduler has given up: ${deadEnd}`);
      if (outlook?.state !== 'asking') return;
      // If the scheduler refuses, it has stopped asking or the next status will ask again.
      approval = await site.faults.approveRecovery().then(
        () => `The scheduler asked, and the drill approved at once: ${outlook.message}`.slice(0, 500),
        () => approval,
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
        timeouts: timeouts.map(({ option, wait = option, skipped }) => ({
          option,
          drillMs: skipped ? 0 : (copy[option] ?? 0),
          // A scheduler of release 0.9 has one wait for every failure.
          productionMs: production[wait] ?? production[option] ?? 0,
        })),
        notes: [
          note ?? null,
          approval ?? approvalInProduction(recovery, production['auto-reseed-max-loss']),
        ].filter((text) => text !== null),
        problems: intact ? [] : [`the data has changed: ${amountOf(before)} before, ${amountOf(after)} now`],
      };
    },
  };
}

const amountOf = (data: DataDigest | null): string =>
  `${countOf(data?.keys ?? 0, 'key')} with ${countOf(data?.bytes ?? 0, 'byte')}`;

function deadEndIn({ recovery: { outlook }, space }: PublishedView): string | null {
  if (outlook?.state === 'stuck') return outlook.message;
  return space?.relief?.stage === 'fruitless' ? 'it cannot free enough space in the database' : null;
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
