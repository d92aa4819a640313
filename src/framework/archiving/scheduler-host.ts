import type { ArchiveHost } from '../../archiving/host.ts';
import { placesIn } from '../../archiving/places.ts';
import type { ArchivingOptions } from '../../archiving/shared.ts';
import { ARCHIVER_LIMITS } from '../../backup/archiver/archiver-limits.ts';
import { EndCheck } from '../../backup/archiver/end-check.ts';
import { type HeadStart, startHeadStart } from '../../backup/archiver/head-start.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { timesOf } from '../../reconcile/clocks.ts';
import { dropCancelledIn, openCopyToFeed, openOwnArchive } from './archive-opening.ts';
import { Passes } from './passes.ts';

export interface SchedulerHost extends ArchiveHost {
  readonly passes: Passes;
  /** Connects to a member for the upkeep. */
  readonly connect: EndCheck['connect'];
  /** Called for each attempt at an epoch. It collects the first revisions if a recovery has created the epoch. */
  beginAttempt(record: ClusterRecord, ended: AbortSignal): void;
}

/** A scheduler takes the archive's ID, the epoch and its own generation from the cluster record. */
export function createSchedulerHost(options: ArchivingOptions & Pick<ArchiveHost, 'spare'>): SchedulerHost {
  const { access, spare, clock, ids, log: logger } = options;
  const passes = new Passes(options.onChange);
  const places = placesIn(access, clock, (signal) => passes.record(signal));
  const endCheck = new EndCheck(access, clock, () => passes.newest?.epoch);
  let headStart: HeadStart | undefined;

  const awaitData = (signal: AbortSignal): Promise<ClusterRecord> =>
    passes.first(({ hasData, record }) => (hasData ? record : null), signal);

  return {
    name: 'scheduler',
    passes,
    connect: endCheck.connect,
    places,
    spare,
    writer: ids.uuid(),
    // DC/OS installs a scheduler as a task, and then no `start` follows.
    testsAtOnce: access.isSpoolInSandbox,
    openArchive: async (store, isFirst, signal) => {
      const record = await awaitData(signal);
      const opened = await openOwnArchive({ ...options, passes, places, store, record, isFirst }, signal);
      await endCheck.expect(opened, signal);
      return { ...opened, headStart };
    },
    openCopy: async (copy, signal) => await openCopyToFeed(options, copy, await awaitData(signal), signal),
    tidyCopy: async (copy, signal) => await dropCancelledIn(copy, await passes.record(signal), signal),
    confirmTime: (signal) => passes.first(({ seen }) => timesOf(seen).confirmedMs, signal),
    beginAttempt: ({ epoch: { source, clusterId } }, ended) => {
      headStart?.take();
      headStart = undefined;
      // Any other epoch begins with a full backup.
      if (source.kind !== 'restored' || clusterId === null) return;

      const { waitingBytesMax: bytesMax } = { ...ARCHIVER_LIMITS, ...access.limits };
      const from = { members: () => Promise.resolve(passes.members), connect: access.connect };
      const firstRevision = BigInt(source.firstRevision);
      headStart = startHeadStart({ ...from, clusterId, firstRevision, bytesMax, clock, logger }, ended);
    },
  };
}
