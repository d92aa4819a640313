import { jsonOf } from '../../base/body.ts';
import { withDeadline } from '../../base/deadline.ts';
import { formatAge } from '../../base/duration.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable-text.ts';
import type { DrillPermit, DrillSite, Fault } from '../../drills/drill-site.ts';
import { STATUS_POLL_MS, until } from '../../drills/patience.ts';
import { DRILL_PREFIX, type DrillReport, NOT_MEASURED } from '../../protocol/api/drill-report.ts';
import { heartbeatAnswerSchema } from '../../protocol/api/drill-routes.ts';
import { pauseLimitMs, SILENCE_MS_MAX } from '../../protocol/live-drill.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { readOriginal } from './copy-original.ts';
import { type OpenAccess, openEtcdAccess } from './etcd-access.ts';
import type { EtcdAccess } from './etcd3-client.ts';
import { SCHEDULER_AWAY_MS_MAX, untilActive } from './history-client.ts';
import { createDrillLease, type DrillLease } from './live-lease.ts';
import { newDrillId } from './trial-world.ts';

/** The running cluster. The command only asks: the scheduler decides whether to break anything, and does it. */
export interface LiveSite extends DrillSite, OpenAccess {}

/** Why a drill on the running cluster has ended early. The scheduler calls it `failed` if the cluster is to blame. */
export class LiveDrillError extends CodedError<'failed' | 'aborted'> {}

const BEAT_MS = 500;
const REQUEST_MS_MAX = 3_000;
/** The limit for each step that begins or ends a drill. */
const STEP_MS_MAX = 15_000;

const clock = createSystemClock();
const NEVER = new AbortController().signal;

/**
 * Rejects with a `SchedulerClientError` or a `StartError`.
 * @param passwordFile the value of `--etcd-password-file`
 * @param note tells the operator that a report could not be stored
 */
export async function openLiveSite(
  api: SchedulerClient,
  passwordFile?: string,
  note?: (text: string) => void,
): Promise<LiveSite> {
  const { etcd } = await readOriginal(api);
  // The lease outlives every pause that the scheduler tolerates.
  const ttlMs = pauseLimitMs(etcd.electionTimeoutMs) + SILENCE_MS_MAX;
  const { access, close } = await openEtcdAccess(api, passwordFile);
  let id = '';
  let ended = new AbortController();
  const fault: Fault = async ({ slot }, signal) =>
    await ask(api, 'break', { id, slot }, signal).catch((error: unknown) => {
      // A refused fault says nothing about how the cluster recovers.
      ended.abort(new LiveDrillError('aborted', describeError(error)));
      throw error;
    });
  const kill: Fault = async (member, signal) => {
    await fault(member, signal);
    const isHit = async (): Promise<boolean> => (await api.view()).drills?.running?.isHit === true;
    await until(
      { clock, signal, waitMsMax: SCHEDULER_AWAY_MS_MAX, pollMs: STATUS_POLL_MS },
      'the kill',
      isHit,
    );
  };
  return {
    access,
    close,
    faults: { killEtcd: kill, killSupervisor: kill, replaceMember: fault },
    view: async () => await api.view(),
    begin: async (name, pauseMs, signal) => {
      const patience = { clock, signal, waitMsMax: 2 * STEP_MS_MAX, pollMs: STATUS_POLL_MS };
      const isWoundUp = async (): Promise<boolean> => (await api.view()).drills?.running?.id !== id;
      await until(patience, 'the scheduler to finish the previous drill', isWoundUp);
      id = newDrillId();
      ended = new AbortController();
      await ask(api, 'open', { id, name }, signal);
      return await keepPermit({ api, access, id, name, ttlMs, pauseMs, ended, note }, signal);
    },
  };
}

async function ask(api: SchedulerClient, verb: 'open' | 'break', body: object, signal: AbortSignal) {
  signal.throwIfAborted();
  const limitMs = verb === 'open' ? STEP_MS_MAX : SCHEDULER_AWAY_MS_MAX;
  await untilActive(api, () => api.post(`/v1/live-drill/${verb}`, body), limitMs, signal);
}

interface OpenDrill {
  readonly api: SchedulerClient;
  readonly access: EtcdAccess;
  readonly id: string;
  readonly name: string;
  readonly ttlMs: number;
  readonly pauseMs: () => number;
  /** Aborts with a {@link LiveDrillError}. */
  readonly ended: AbortController;
  readonly note: ((text: string) => void) | undefined;
}

async function keepPermit(drill: OpenDrill, signal: AbortSignal): Promise<DrillPermit> {
  const { api, id, name, ended } = drill;
  const lease = createDrillLease(drill.access, drill.ttlMs);
  const over = new AbortController();
  const loops = [sendHeartbeats(drill, over.signal)];
  const end = async (report: DrillReport): Promise<void> => {
    const last = { clock, signal: NEVER, waitMsMax: STEP_MS_MAX };
    try {
      // If this fails, the lease expires.
      await until(last, 'the removal of the keys', () => briefly(NEVER, lease.revoke)).catch(() => undefined);
      await until(
        last,
        'the scheduler to store the report',
        async () => await api.post('/v1/drills', report),
      );
    } catch (error) {
      drill.note?.(`the report is not in the history: ${describeError(error)}`);
    } finally {
      over.abort();
      await Promise.all(loops);
      lease.close();
    }
  };
  try {
    await until({ clock, signal, waitMsMax: STEP_MS_MAX }, 'etcd to grant a lease', (limit) =>
      briefly(limit, lease.grant),
    );
  } catch (error) {
    const { size } = await api.view();
    const about = { id, name, size, place: 'live', startedAtMs: clock.wallMs(), etcdVersion: null } as const;
    await end({
      ...NOT_MEASURED,
      ...about,
      outcome: 'aborted',
      problems: [describeError(error).slice(0, 500)],
    });
    throw error;
  }
  loops.push(keepLease(lease, ended, over.signal));
  return { id, prefix: `${DRILL_PREFIX}${id}/`, lease: lease.id, signal: ended.signal, end };
}

const briefly = async <T>(signal: AbortSignal, request: (signal: AbortSignal) => Promise<T>): Promise<T> =>
  await withDeadline(clock, REQUEST_MS_MAX, signal, request);

async function sendHeartbeats({ api, id, pauseMs, ended }: OpenDrill, over: AbortSignal) {
  for (let heardMs = clock.monotonicMs(); !over.aborted; await clock.sleep(BEAT_MS, over)) {
    try {
      const text = await briefly(over, () =>
        api.post('/v1/live-drill/heartbeat', { id, pauseMs: pauseMs() }),
      );
      const { ended: end } = heartbeatAnswerSchema.parse(jsonOf(text));
      heardMs = clock.monotonicMs();
      if (end === null) continue;
      const message = `the scheduler ended the drill: ${printable(end.reason)}`;
      return ended.abort(new LiveDrillError(end.outcome === 'failed' ? 'failed' : 'aborted', message));
    } catch (error) {
      if (clock.monotonicMs() - heardMs < SCHEDULER_AWAY_MS_MAX) continue;
      const message = `no scheduler has answered for ${formatAge(SCHEDULER_AWAY_MS_MAX)}: ${describeError(error)}`;
      return ended.abort(new LiveDrillError('aborted', message));
    }
  }
}

async function keepLease(lease: DrillLease, ended: AbortController, over: AbortSignal): Promise<void> {
  for (; !over.aborted; await clock.sleep(BEAT_MS, over)) {
    if (await briefly(over, lease.renew).catch(() => true)) continue;
    return ended.abort(new LiveDrillError('aborted', 'the lease of the drill’s keys has expired'));
  }
}
