import { withDeadline } from '../../base/deadline.ts';
import type { Clock, Ids } from '../../base/ports.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Members } from '../../protocol/members-port.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type OrderKey, signOrder } from '../../protocol/signature.ts';
import type { SchedulerConfig } from '../config.ts';
import { adoptableSeats, adoptRecord, notFirstStart, type Statuses } from './adopted-record.ts';
import type { Findings } from './found-seats.ts';

export interface AdoptionPorts {
  readonly clock: Clock;
  readonly ids: Ids;
  readonly members: Members;
  readonly orderKey: OrderKey;
}

/** The total time allowed for querying all supervisors. */
const TOTAL_TIMEOUT_MS = 15_000;
const REQUEST_TIMEOUT_MS = 3_000;
const SUPERVISOR_RETRY_MS = 500;

/** Rebuilds a lost cluster record by querying the supervisors of the tasks that Mesos reports. */
export async function adoptCluster(
  input: { readonly config: SchedulerConfig; readonly ports: AdoptionPorts; readonly findings: Findings },
  signal: AbortSignal,
): Promise<ClusterRecord> {
  const { config, ports, findings } = input;
  const pinned = { artifact: config.spec.artifact, etcd: config.spec.etcd };
  const wallMs = ports.clock.wallMs();
  const seats = adoptableSeats(findings, { pinned, wallMs });
  const running = findings.seats.filter((found) => found.live !== null).map((found) => found.owner.seat);
  const asked = seats.filter((seat) => running.includes(seat.id));
  const statuses = await askSupervisors(ports, asked, signal);
  const record = adoptRecord({
    config,
    findings,
    seats,
    statuses,
    wallMs,
    freshId: ports.ids.uuid(),
  });
  await checkOrderKey(ports, record, statuses, signal);
  return record;
}

/** Returns the statuses of the supervisors that respond within `TOTAL_TIMEOUT_MS`. */
async function askSupervisors(
  ports: AdoptionPorts,
  seats: readonly Seat[],
  signal: AbortSignal,
): Promise<Statuses> {
  const { clock } = ports;
  const untilMs = clock.monotonicMs() + TOTAL_TIMEOUT_MS;
  const statuses = new Map<string, MemberStatus>();
  const ask = async (seat: Seat): Promise<void> => {
    while (clock.monotonicMs() < untilMs && !signal.aborted) {
      try {
        const status = await withDeadline(clock, REQUEST_TIMEOUT_MS, signal, (inner) =>
          ports.members.status(supervisorUrlOf(seat), null, inner),
        );
        if (status.seat !== seat.id || status.task !== seat.task) return;
        // Keep polling until etcd has responded to its supervisor, because the cluster ID is unknown until then.
        statuses.set(seat.id, status);
        if (status.phase !== 'running' || status.probe !== null || status.needsUser !== null) return;
      } catch {
        // The supervisor may still be starting, so retry.
      }
      await clock.sleep(SUPERVISOR_RETRY_MS, signal);
    }
  };
  await Promise.all(seats.map(ask));
  signal.throwIfAborted();
  return statuses;
}

/** Checks that this scheduler's signing key matches the key that each supervisor was given at launch. */
async function checkOrderKey(
  ports: AdoptionPorts,
  record: ClusterRecord,
  statuses: Statuses,
  signal: AbortSignal,
): Promise<void> {
  const { clock, ids } = ports;
  for (const [counter, seat] of record.seats.filter(({ id }) => statuses.has(id)).entries()) {
    const order = signOrder(
      {
        kind: 'fence',
        args: {},
        id: ids.uuid(),
        cluster: record.cluster,
        task: seat.task,
        epoch: record.epoch.number,
        attempt: record.epoch.attempt,
        generation: record.generation,
        counter: counter + 1,
      },
      ports.orderKey,
    );
    const receipt = await withDeadline(clock, REQUEST_TIMEOUT_MS, signal, (inner) =>
      ports.members.order(supervisorUrlOf(seat), order, inner),
    ).catch(() => null);
    if (receipt?.problem === 'bad-signature') {
      throw notFirstStart(
        `members that were launched with a different order key (${seat.slot} on ${seat.hostname} rejects orders). ` +
          'Start this scheduler with the key file that was used to launch those members',
      );
    }
  }
}
