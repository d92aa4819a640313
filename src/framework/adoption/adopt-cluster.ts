import { withDeadline } from '../../base/deadline.ts';
import { command, joinMessages, option, sentences } from '../../base/message.ts';
import type { Clock, Ids } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { quote } from '../../base/shell-quote.ts';
import type { MasterSource } from '../../mesos/master-source.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type Members, MembersError } from '../../protocol/members-port.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type OrderKey, signOrder } from '../../protocol/signature.ts';
import { contradictionAmong } from '../../reconcile/cluster/adopting.ts';
import { nameOf } from '../../reconcile/pass.ts';
import type { SchedulerConfig } from '../config.ts';
import { adoptingRecord, notFirstStart } from './adopted-record.ts';
import { type Findings, isVisible } from './found-seats.ts';

export interface AdoptionPorts {
  readonly clock: Clock;
  readonly ids: Ids;
  readonly members: Members;
  readonly masters: MasterSource;
  readonly orderKey: OrderKey;
}

/** The supervisors' statuses, keyed by seat ID. */
type Statuses = ReadonlyMap<string, MemberStatus>;

/** The total time allowed for querying all supervisors. */
const TOTAL_TIMEOUT_MS = 15_000;
const REQUEST_TIMEOUT_MS = 3_000;
const SUPERVISOR_RETRY_MS = 500;

/**
 * Returns a cluster record in the phase `adopting`. Rejects with a `SchedulerError` if the running members show that the
 * adoption cannot succeed without an operator. `isEmpty` means that etcd is known to have run on none of the seats.
 */
export async function beginAdoption(
  input: { readonly config: SchedulerConfig; readonly ports: AdoptionPorts; readonly findings: Findings },
  signal: AbortSignal,
): Promise<{ readonly record: ClusterRecord; readonly isEmpty: boolean; readonly isDown: boolean }> {
  const { config, ports, findings } = input;
  const record = adoptingRecord(config, findings, ports.clock.wallMs());
  const running = findings.seats.filter((found) => found.live !== null).map((found) => found.owner.seat);
  const asked = record.seats.filter((seat) => running.includes(seat.id));
  const { statuses, refusing } = await askSupervisors(ports, asked, signal);
  const started = asked.flatMap((seat) => {
    const identity = statuses.get(seat.id)?.identity;
    return identity?.started === true ? [{ seat, identity }] : [];
  });
  const contradiction = contradictionAmong(started);
  if (contradiction !== null) throw notFirstStart(`members whose ${contradiction}`);
  const isEmpty = started.length === 0 && record.seats.every(({ id }) => statuses.has(id));

  const hidden = findings.seats.filter((found) => !isVisible(found));
  const hasQuorum = [...statuses.values()].some((status) => status.probe?.confirmedMembers != null);
  if (hidden.length > 0 && !hasQuorum && (isEmpty || config.bootstrap !== 'restore')) {
    const slots = hidden.map(({ owner, agentId }) => `${owner.slot} on agent ${agentId}`).join(', ');
    const wayOut = isEmpty
      ? sentences`tear down the framework with ${await teardownOf(ports, record, signal)}, and start with ${option('--bootstrap', 'restore')}`
      : sentences`start with ${option('--bootstrap', 'restore')}, and then run ${command('recover')}`;
    throw notFirstStart(
      `member tasks on unreachable agents: ${slots}`,
      sentences`Bring these agents back, and start again. If they are lost, make sure that their hosts are off, ${wayOut}.`,
    );
  }

  const rejecting = refusing ?? (await seatWithOtherKey(ports, record, statuses, signal));
  if (rejecting !== undefined) {
    const data =
      rejecting.storage === 'sandbox'
        ? sentences`destroys their sandboxes, so first save the data with etcdctl snapshot save for ${option('--initial-snapshot')}`
        : 'keeps their volumes. Then start the scheduler again, and it restarts them with its own key';
    throw notFirstStart(
      `members that were launched with a different order key (${nameOf(rejecting)} rejects orders)`,
      joinMessages([
        sentences`Set ${option('--order-key-file')} to the key file that was used to launch these members. If that key is lost, tear down `,
        sentences`the framework with ${await teardownOf(ports, record, signal)}. That stops the members and ${data}.`,
      ]),
    );
  }
  const isRejected = [...statuses.values()].some((status) => status.needsUser?.quorum === true);
  return { record, isEmpty, isDown: !isEmpty && !hasQuorum && !isRejected };
}

async function teardownOf(
  { masters }: AdoptionPorts,
  { framework }: ClusterRecord,
  signal: AbortSignal,
): Promise<string> {
  const [master = 'http://MASTER:5050'] = await masters.next(signal);
  const call = JSON.stringify({ type: 'TEARDOWN', teardown: { framework_id: { value: framework.id } } });
  return `\`curl -fsSL ${quote(`${master}/api/v1`)} -H content-type:application/json -d ${quote(call)}\``;
}

/**
 * Returns the statuses of the supervisors that respond within `TOTAL_TIMEOUT_MS`. The supervisor of a closed member
 * is `refusing` if it has another order key, and then shows no status.
 */
async function askSupervisors(
  ports: AdoptionPorts,
  seats: readonly Seat[],
  signal: AbortSignal,
): Promise<{ readonly statuses: Statuses; readonly refusing: Seat | undefined }> {
  const clock = runningClock(ports.clock);
  const untilMs = clock.monotonicMs() + TOTAL_TIMEOUT_MS;
  const statuses = new Map<string, MemberStatus>();
  const refusing = new Set<Seat>();
  const ask = async (seat: Seat): Promise<void> => {
    while (clock.monotonicMs() < untilMs && !signal.aborted) {
      try {
        const status = await withDeadline(clock, REQUEST_TIMEOUT_MS, signal, (inner) =>
          ports.members.status(supervisorUrlOf(seat), null, inner),
        );
        if (status.seat !== seat.id || status.task !== seat.task) return;
        // Keep polling until etcd has responded to its supervisor, because only then does it show a quorum.
        statuses.set(seat.id, status);
        if (status.phase !== 'running' || status.probe !== null || status.needsUser !== null) return;
      } catch (error) {
        if (error instanceof MembersError && error.code === 'closed') refusing.add(seat);
        // Otherwise the supervisor may still be starting, so retry.
        if (refusing.has(seat)) return;
      }
      await clock.sleep(SUPERVISOR_RETRY_MS, signal);
    }
  };
  await Promise.all(seats.map(ask));
  signal.throwIfAborted();
  return { statuses, refusing: seats.find((seat) => refusing.has(seat)) };
}

/** Returns a seat whose supervisor was launched with another key than this scheduler's signing key, if there is one. */
async function seatWithOtherKey(
  ports: AdoptionPorts,
  record: ClusterRecord,
  statuses: Statuses,
  signal: AbortSignal,
): Promise<Seat | undefined> {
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
    if (receipt?.problem === 'bad-signature') return seat;
  }
  return undefined;
}
