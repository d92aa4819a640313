import { unreadable } from '../../archiving/places.ts';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import type { Members } from '../../protocol/members-port.ts';
import { pinOf } from '../../protocol/members-port.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { PROXIES_MAX } from '../../protocol/record/move.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { downloadDataFile } from '../../protocol/recovery/download.ts';
import type { Decision } from '../../reconcile/decision.ts';
import type { Observation } from '../../reconcile/observation.ts';
import type { Survey } from '../../reconcile/places/sight.ts';
import type {
  AddressState,
  MovingProxy,
  OldAnswer,
  PowerState,
  RecoveryObservation,
  RecoveryRequests,
} from '../../reconcile/recovery/requests.ts';
import type { AfterPass } from '../after-pass.ts';
import type { Archiving } from '../archiving/archiving.ts';
import { storeFinalFull } from '../archiving/final-full.ts';
import { openPresent } from '../archiving/restore-source.ts';
import type { Monitor } from '../view/monitor.ts';
import { probeAddresses } from './address-probe.ts';
import { surveyFor } from './archive-queries.ts';
import { askingOld } from './old-etcd.ts';
import type { RecoveryPorts } from './recovery-ports.ts';
import { RequestedWork, type Work } from './requested-work.ts';
import type { Tickets } from './tickets.ts';

/** Carries out the {@link RecoveryRequests} of each decision in the background. */
export interface RecoveryWork extends AfterPass<RecoveryPass> {
  observe(): RecoveryObservation;
  readonly noteProxy: (proxy: MovingProxy) => void;
  stop(): void;
}

export interface RecoveryPass {
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'members'>;
  readonly decision: Pick<Decision, 'requests'>;
}

export interface RecoveryWorkParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly members: Members;
  readonly recovery: Pick<RecoveryPorts, 'probe' | 'fence' | 'checkPower' | 'oldMember'>;
  readonly archiving: Pick<Archiving, 'open' | 'flush' | 'survey' | 'view'>;
  readonly tickets: Pick<Tickets, 'issue'>;
  readonly monitor: Pick<Monitor, 'report'>;
  readonly audit: (entry: object) => Promise<void>;
  readonly onChange: () => void;
}

interface Probed {
  readonly state: AddressState;
  /** The monotonic time at which the probe began. */
  readonly atMs: number;
}
type Outcome = { readonly problem: string | null };

const PROBE_INTERVAL_MS = 1_000;
/** Probe results and a pass's requests expire at this age. They get this old only if the scheduler has stalled. */
const AGE_MS_MAX = 6_000;
/** A proxy that follows the old cluster of a move reports twice a second. */
const PROXY_AGE_MS_MAX = 3_000;
/** The first answers decide the loss bound, so they come quickly. Later ones spare the power controller. */
const POWER_CHECK_FIRST_MS = 500;
const POWER_CHECK_MAX_MS = 10_000;
const FENCE_RETRY_FIRST_MS = 5_000;
const FENCE_RETRY_MAX_MS = 5 * 60_000;
const SURVEY_INTERVAL_MS = 30_000;
const ARCHIVE_RETRY_FIRST_MS = 1_000;
const ARCHIVE_RETRY_MAX_MS = 10_000;
/**
 * How many times to try archiving the data before a restore. Kept low, because the members are down during this step.
 */
const ARCHIVE_FILE_TRIES = 3;

export function createRecoveryWork(parts: RecoveryWorkParts): RecoveryWork {
  const { clock, onChange } = parts;
  const probes = new RequestedWork<Probed>(onChange);
  const powers = new RequestedWork<PowerState>(onChange);
  const fences = new RequestedWork<Outcome>(onChange);
  const surveys = new RequestedWork<Survey>(onChange);
  const files = new RequestedWork<Outcome>(onChange);
  const olds = new RequestedWork<OldAnswer>(() => {
    old = olds.results()[0]?.[1] ?? old;
    onChange();
  });
  /** It outlasts its request, so that the status does not flicker between two steps. */
  let old: OldAnswer | undefined;
  const proxies = new Map<string, { readonly proxy: MovingProxy; readonly atMs: number }>();
  const heardProxies = (): readonly MovingProxy[] => {
    for (const [id, { atMs }] of proxies)
      if (clock.monotonicMs() - atMs > PROXY_AGE_MS_MAX) proxies.delete(id);
    return [...proxies.values()].map(({ proxy }) => proxy);
  };
  let lastPassMs = 0;
  const isRecent = (atMs: number): boolean => clock.monotonicMs() - atMs < AGE_MS_MAX;
  return {
    afterPass: (pass) => {
      lastPassMs = clock.monotonicMs();
      const {
        probe,
        power,
        fence,
        survey,
        archiveFile: file,
        old: asked,
        oldTarget,
      } = pass.decision.requests;
      const { epoch, outage } = pass.record;
      const version = `${epoch.number} ${outage?.id}`;
      const of = ({ id, task }: Seat) => ({ id, version: `${version} ${task}` });
      probes.follow(probe.map((seat) => ({ ...of(seat), work: probing(parts, seat, epoch.clusterId) })));
      powers.follow(power.map((seat) => ({ ...of(seat), work: checkingPower(parts, seat) })));
      // Recheck before retrying the fence command. The host may have returned while the scheduler was stalled.
      const isStillDue = async (seat: Seat, signal: AbortSignal): Promise<boolean> =>
        (await probeAddresses(parts, seat, epoch.clusterId, signal)) !== 'answers' && isRecent(lastPassMs);
      fences.follow(fence.map((seat) => ({ ...of(seat), work: fencing(parts, seat, isStillDue) })));
      surveys.follow(survey === null ? [] : [{ id: survey, version, work: surveying(parts, pass) }]);
      olds.follow(
        asked && oldTarget
          ? [
              {
                id: asked.id,
                version: `${oldTarget.clusterId} ${asked.isUrgent}`,
                work: askingOld(parts, oldTarget, asked),
              },
            ]
          : [],
      );
      files.follow(
        file === null
          ? []
          : [{ id: file.id, version: file.file.sha256, work: archivingFile(parts, file, pass) }],
      );
    },
    observe: () => {
      const recent = probes.results().filter(([, { atMs }]) => isRecent(atMs));
      return {
        addresses: new Map(recent.map(([seat, { state }]) => [seat, state])),
        power: new Map(powers.results()),
        fenced: new Map(fences.results()),
        survey: surveys.results().map(([id, result]) => ({ id, ...result }))[0] ?? null,
        archivedFile: files.results().map(([id, result]) => ({ id, ...result }))[0] ?? null,
        old,
        proxies: heardProxies(),
      };
    },
    noteProxy: (proxy) => {
      const before = proxies.get(proxy.id)?.proxy;
      if (before === undefined && heardProxies().length >= PROXIES_MAX) return;
      proxies.set(proxy.id, { proxy, atMs: clock.monotonicMs() });
      if (before?.held !== proxy.held || before.obstacle !== proxy.obstacle) onChange();
    },
    stop: () => {
      for (const work of [probes, powers, fences, surveys, files, olds]) work.follow([]);
    },
  };
}

function probing(parts: RecoveryWorkParts, seat: Seat, clusterId: string | null): Work<Probed> {
  const { clock } = parts;
  return async (publish, signal) => {
    while (!signal.aborted) {
      const atMs = clock.monotonicMs();
      publish({ state: await probeAddresses(parts, seat, clusterId, signal), atMs });
      await clock.sleep(Math.max(0, atMs + PROBE_INTERVAL_MS - clock.monotonicMs()), signal);
    }
  };
}

function checkingPower(parts: RecoveryWorkParts, { slot, hostname, agentId }: Seat): Work<PowerState> {
  const { clock, monitor, audit } = parts;
  const { checkPower } = parts.recovery;
  return async (publish, signal) => {
    let previous: PowerState['answer'] | null = null;
    for (let tries = 1; checkPower !== null; tries += 1) {
      const state: PowerState = await checkPower({ hostname, agentId }, signal).then(
        (answer) => ({ answer }),
        (error: unknown) => ({ answer: 'unknown', problem: describeError(error) }),
      );
      if (signal.aborted) return;
      if (state.answer !== previous) {
        void audit({ what: 'power-checked', hostname, agentId, ...state });
        const text = `the power check says ${state.answer} for ${hostname}`;
        monitor.report({ slot, text, reason: state.problem ?? 'its member does not respond' });
      }
      previous = state.answer;
      publish(state);
      await clock.sleep(backoffMs(tries, POWER_CHECK_FIRST_MS, POWER_CHECK_MAX_MS), signal);
      if (signal.aborted) return;
    }
  };
}

function fencing(
  parts: RecoveryWorkParts,
  seat: Seat,
  isStillDue: (seat: Seat, signal: AbortSignal) => Promise<boolean>,
): Work<Outcome> {
  const { slot, hostname, agentId } = seat;
  const { clock, monitor, audit } = parts;
  const { fence } = parts.recovery;
  return async (publish, signal) => {
    if (fence === null) return publish({ problem: '--fence-command is not set' });
    for (let tries = 1; !signal.aborted; tries += 1) {
      void audit({ what: 'fence-started', hostname, agentId });
      const problem = await problemOf(fence({ hostname, agentId }, signal));
      void audit({ what: 'fence-ended', hostname, agentId, problem });
      const text = `the fence command ${problem === null ? 'has switched off' : 'failed for'} ${hostname}`;
      monitor.report({ slot, text, reason: problem ?? 'the host is unreachable and the quorum is lost' });
      publish({ problem });
      if (problem === null) return;
      await clock.sleep(backoffMs(tries, FENCE_RETRY_FIRST_MS, FENCE_RETRY_MAX_MS), signal);
      while (!signal.aborted && !(await isStillDue(seat, signal)))
        await clock.sleep(PROBE_INTERVAL_MS, signal);
    }
  };
}

function surveying({ archiving, clock }: RecoveryWorkParts, pass: RecoveryPass): Work<Survey> {
  return async (publish, signal) => {
    const survey = surveyFor(pass, { archiving, clock });
    for (let failures = 0; !signal.aborted; ) {
      const found = await survey(signal).catch(
        (error: unknown): Survey => ({
          places: [{ name: 'archive', place: '--archive', ...unreadable(error, {}) }],
        }),
      );
      publish(found);
      // What waits moves on as soon as its place takes writes again.
      const isSettled = found.places.every((one) =>
        one.kind === 'holds' ? !one.hasWaiting : one.kind === 'absent',
      );
      failures = isSettled && found.writeProblem === undefined ? 0 : failures + 1;
      const retryMs = backoffMs(failures, ARCHIVE_RETRY_FIRST_MS, ARCHIVE_RETRY_MAX_MS);
      await clock.sleep(failures === 0 ? SURVEY_INTERVAL_MS : retryMs, signal);
    }
  };
}

function archivingFile(
  parts: RecoveryWorkParts,
  { seat, file }: NonNullable<RecoveryRequests['archiveFile']>,
  { record, seen }: RecoveryPass,
): Work<Outcome> {
  const { clock, log, archiving, tickets } = parts;
  const store = async (signal: AbortSignal): Promise<void> => {
    const { ticket } = tickets.issue(record, file.sha256, 'scheduler');
    const source = { ...file, from: supervisorUrlOf(seat), ticket, pin: pinOf(seat) };
    const content = {
      file,
      memberId: seat.data?.memberId ?? '0',
      etcdVersion: seen.members.get(seat.id)?.status?.program ?? 'unknown',
      read: (within: AbortSignal) => downloadDataFile(parts, source, within),
    };
    await storeFinalFull({ archive: await openPresent(archiving, signal), record, clock }, content, signal);
  };
  return async (publish, signal) => {
    for (let tries = 1; !signal.aborted; tries += 1) {
      const problem = await problemOf(store(signal));
      if (problem === null || tries === ARCHIVE_FILE_TRIES || signal.aborted) return publish({ problem });
      log.warn('failed to archive the data before a restore; retrying', { problem });
      await clock.sleep(backoffMs(tries, ARCHIVE_RETRY_FIRST_MS, ARCHIVE_RETRY_MAX_MS), signal);
    }
  };
}

async function problemOf(work: Promise<void>): Promise<string | null> {
  return await work.then(() => null, describeError);
}
