import { withDeadline } from '../../base/deadline.ts';
import type { SchedulerConfig } from '../../framework/config.ts';
import { watchRecord } from '../../framework/record-watch.ts';
import { createScheduler, type Scheduler, type SchedulerPorts } from '../../framework/scheduler.ts';
import { portsWithin } from '../../framework/term-ports.ts';
import type { TermsOptions } from '../../framework/terms.ts';
import { createTimelineKeeper, type TimelineKeeper } from '../../framework/timeline/timeline-keeper.ts';
import { publishedEndpointsOf } from '../../framework/view/published-view.ts';
import type { SchedulerSnapshot } from '../../framework/view/snapshot.ts';
import { createEndpointPublisher } from '../../framework/view/zookeeper-publisher.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import type { EndpointsNode } from '../../zookeeper/endpoints-node.ts';
import type { SchedulerState } from '../state/scheduler-state.ts';
import type { TermLocations } from './term-locations.ts';

/** Runs a new scheduler instance each time this process becomes the active scheduler. */
export interface ActiveScheduler
  extends Pick<TermsOptions, 'act' | 'standBy' | 'isOvertaken' | 'isRegistered'> {
  /** Returns the current term's scheduler, or `null` between terms. After an uninstall, returns the last scheduler. */
  current(): (Omit<Scheduler, 'run'> & { readonly timeline: TimelineKeeper['read'] }) | null;
}

export interface ActiveSchedulerOptions {
  readonly config: SchedulerConfig;
  readonly ports: Omit<SchedulerPorts, 'store' | 'uninstallNote' | 'orderKey'>;
  readonly state: Pick<
    SchedulerState,
    'store' | 'uninstallNote' | 'orderKey' | 'rememberOrderKey' | 'findOldNodes' | 'onAccepted'
  >;
  /** The ZooKeeper node that lists the cluster's endpoints. If `null`, only the API lists them. */
  readonly endpointsNode: EndpointsNode | null;
  /** Without it, every term has `ports.archive`. */
  readonly findLocations?: () => Promise<TermLocations>;
  /** Called with each cluster record of this process's own terms. */
  readonly onOwnRecord?: ((record: ClusterRecord) => Promise<void>) | undefined;
  /** Called with each newer cluster record, also while this process is a standby. */
  readonly onRecord?: (record: ClusterRecord) => void;
  /** The cluster's status. Without it, the timeline is not stored. */
  readonly view?: () => PublishedView | null;
  readonly wrapPorts: (ports: SchedulerPorts) => SchedulerPorts;
}

/**
 * How long pending calls may take to finish after a term ends. Exceeding this limit indicates a bug, so the process
 * exits and is restarted.
 */
const SETTLE_MS = 60_000;
/** A scheduler reads the cluster record to see if another one has taken over. This is the timeout for that read. */
const READ_MS = 10_000;

const never = new AbortController().signal;

/** Whether Mesos has accepted this scheduler, and a member has obeyed it, if there are any. */
function isAccepted({ observation, record }: SchedulerSnapshot): boolean {
  if (observation?.mesos.subscribed !== true || record === null) return false;

  const started = record.seats.filter(({ data }) => data?.started === true);
  const generations = started.map(({ id }) => observation.members.get(id)?.status?.fence.generation);
  return started.length === 0 || generations.includes(record.generation);
}

export function createActiveScheduler(options: ActiveSchedulerOptions): ActiveScheduler {
  const { state, endpointsNode: node } = options;
  const { store, uninstallNote, findOldNodes } = state;
  const { clock, log } = options.ports;
  let current: ReturnType<ActiveScheduler['current']> = null;
  let generation = 0;
  /** Whether an uninstall was in progress. If so, a missing cluster record means that the uninstall has finished. */
  let wasUninstalling = false;
  let isRegistered = false;
  const noteRecord = (record: ClusterRecord): void => {
    generation = record.generation;
    wasUninstalling = isUninstalling(record);
    isRegistered ||= record.framework.id !== null;
  };

  const configForTerm = async (): Promise<SchedulerConfig> => {
    const { config } = options;
    // A process that has known the cluster was not started to create the next one, whatever its options say.
    const wasEnding = wasUninstalling || (generation > 0 && (await uninstallNote.load()) !== null);
    if (!wasEnding || (await store.load()) !== null) return config;
    return { ...config, uninstall: { destroyData: false } };
  };

  return {
    current: () => current,
    standBy: async (signal) => {
      const onRecord = async (record: ClusterRecord): Promise<void> => {
        noteRecord(record);
        options.onRecord?.(record);
        await state.rememberOrderKey();
      };
      await watchRecord({ store, clock, log, onRecord }, signal);
    },
    act: async (time) => {
      const orderKey = await state.orderKey();
      const config = await configForTerm();
      const locations = await options.findLocations?.();
      const archive = locations?.archive ?? options.ports.archive;
      const term = portsWithin(
        options.wrapPorts({ ...options.ports, archive, store, uninstallNote, orderKey, findOldNodes }),
        time,
      );
      const publisher =
        node === null ? null : createEndpointPublisher({ node, isActive: () => time.holds(), clock, log });
      // The end of a term waits for everything that uses `term.ports`, and must not wait for the timeline.
      const timeline = createTimelineKeeper({ store, clock, log, isActive: () => time.holds() });
      const scheduler = createScheduler({
        config,
        ports: term.ports,
        onChange: () => {
          const snapshot = scheduler.snapshot();
          if (isAccepted(snapshot)) void state.onAccepted();
          publisher?.update(publishedEndpointsOf(snapshot));
          if (snapshot.record === null) return;
          options.onRecord?.(snapshot.record);
          locations?.remember(snapshot.record);
          void options.onOwnRecord?.(snapshot.record);
        },
        onActivity: ({ slot, text, reason, level }) => {
          log.info('story', { slot, text, reason });
          timeline.note({ slot, text, reason, level });
        },
      });
      current = { ...scheduler, timeline: timeline.read };
      const ended = new AbortController();
      if (options.view !== undefined) void timeline.run(options.view, ended.signal);
      let isUninstalled = false;
      try {
        const end = await scheduler.run(time.over);
        isUninstalled = end === 'uninstalled';
        return end;
      } finally {
        ended.abort();
        const settled = Promise.all([term.settled(), publisher?.stop()]);
        await withDeadline(clock, SETTLE_MS, never, async () => await settled);
        const { record } = scheduler.snapshot();
        if (record !== null) noteRecord(record);
        if (!isUninstalled) current = null;
      }
    },
    isRegistered: () => isRegistered,
    isOvertaken: async () => {
      try {
        const stored = await withDeadline(clock, READ_MS, never, async () => await store.load());
        return stored === null || parseRecord(stored.bytes).generation > generation;
      } catch {
        return true;
      }
    },
  };
}
