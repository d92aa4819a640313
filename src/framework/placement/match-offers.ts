import { assert } from '../../base/assert.ts';
import type { Call, Operation, Resource } from '../../mesos/wire.ts';
import { taskIdOf } from '../../protocol/identifiers.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Want } from '../../reconcile/decision.ts';
import {
  nameLaunched,
  type PlacedSeat,
  seatPlaced,
  seatRelaunched,
  seatTakenOver,
} from '../../reconcile/seats.ts';
import { pinnedAfterFailure } from '../../reconcile/versions/image-fallback.ts';
import { copyToLaunch } from '../../reconcile/versions/volume-copy.ts';
import { type SchedulerConfig, userOf } from '../config.ts';
import { type Ownership, ownershipOf } from '../mesos/labels.ts';
import { createId, destroyId, reserveId, unreserveId } from '../mesos/recorded-tasks.ts';
import { artifactOf, memberTaskInfoOf } from '../tasks/member-task.ts';
import { NAME_SHARE, nameTaskInfoOf } from '../tasks/name-task.ts';
import type { AgentOffer } from './agent-offers.ts';
import { choosePlacement, type EvaluatedOffer, isAllowed, type PlacementInput } from './choose-agent.ts';
import { needOf, type Placement } from './new-seat.ts';
import { isNameShareAlone, labelledFor, offeredNameShare, offeredSeat } from './offered-seats.ts';
import { refilledSeat, roomHeldBy } from './old-disk-room.ts';
import type { SeenValues } from './placement-rules.ts';
import { NO_PORT_HISTORY, type PortHistory } from './port-history.ts';
import { claimOf, resourcesToRelease, walVolumeId } from './seat-reservation.ts';
import { resizedSeat } from './seat-resize.ts';
import { withNewAddress } from './seats-with-new-agent.ts';

/** Matches resource requests to offers. The caller must store the returned record before sending the ACCEPT calls. */

export interface MatchInput {
  readonly wants: readonly Want[];
  readonly record: ClusterRecord;
  readonly offers: readonly AgentOffer[];
  readonly config: SchedulerConfig;
  /** The schedulers' public key, as base64-encoded SPKI. */
  readonly schedulerKey: string;
  readonly launchFailures: PlacementInput['launchFailures'];
  /** `null` if the master has no region. */
  readonly masterRegion: string | null;
  readonly seenValues: SeenValues;
  /** Default: none. */
  readonly maintenance?: PlacementInput['maintenance'];
  /**
   * The ports that tasks outside this etcd cluster have recently used. `null` until the task list has been fetched from
   * the Mesos master. No new seat is placed while this is `null`.
   */
  readonly portHistory: PortHistory | null;
  /** A UUID used to build the IDs of new seats, tasks and operations. */
  readonly freshId: string;
  readonly wallMs: number;
}

export interface Match {
  readonly record: ClusterRecord;
  /** One ACCEPT for each agent. */
  readonly accepts: readonly Accept[];
  readonly unmatched: readonly Want[];
  /** The IDs of the offers that were not used. */
  readonly unused: readonly string[];
  /** The IDs of suitable offers that are on hold until {@link MatchInput.portHistory} has been fetched. */
  readonly awaitHistory: ReadonlySet<string>;
  readonly judged: readonly EvaluatedOffer[];
}
export interface Accept {
  readonly call: Call & { type: 'ACCEPT' };
  readonly launched: readonly LaunchedTask[];
}
export interface LaunchedTask {
  readonly task: string;
  readonly slot: string;
  /** The message for the activity log. */
  readonly text: string;
  readonly reason: string;
}

/** How many seconds Mesos waits before re-offering the unused part of an accepted offer. */
const REFUSE_REST_S = 5;

export function matchOffers(input: MatchInput): Match {
  const matching: Matching = {
    input,
    record: input.record,
    offers: input.offers,
    agents: new Map(),
    awaitHistory: new Set(),
    judged: [],
    lacksRoom: false,
  };
  const unmatched = input.wants.filter((want) => !tryWant(matching, want));
  const agents = [...matching.agents.values()];
  const used = new Set(agents.flatMap(({ offerIds }) => offerIds));
  return {
    record: matching.record,
    accepts: agents.map(acceptOf),
    unmatched,
    unused: input.offers.flatMap(({ offerIds }) => offerIds).filter((id) => !used.has(id)),
    awaitHistory: matching.awaitHistory,
    judged: matching.judged,
  };
}

interface Matching {
  readonly input: MatchInput;
  record: ClusterRecord;
  /** The offers, minus the resources allocated so far. */
  offers: readonly AgentOffer[];
  /** Keyed by agent ID. */
  readonly agents: Map<string, AgentOperations>;
  readonly awaitHistory: Set<string>;
  readonly judged: EvaluatedOffer[];
  /** Whether a new seat has found no suitable offer. */
  lacksRoom: boolean;
}
interface AgentOperations {
  readonly offerIds: readonly string[];
  readonly operations: Operation[];
  readonly launched: LaunchedTask[];
}

/** Tries to satisfy one resource request from the remaining offers. Returns `true` on success. */
function tryWant(matching: Matching, want: Want): boolean {
  switch (want.kind) {
    case 'seat':
      return placeMember(matching, want);
    case 'relaunch':
      return relaunchMember(matching, want);
    case 'name':
      return launchNameTask(matching, want);
    case 'vacate':
      return vacateSeat(matching, want);
    case 'release':
      return releaseSeat(matching, want);
  }
}

function placeMember(matching: Matching, want: Want & { kind: 'seat' }): boolean {
  const { input, record } = matching;
  const { portHistory } = input;
  const { slot, resources = input.config.spec.resources, deadAgents } = want;
  const need = { ...needOf(input.config), resources };
  const { placement, judged } = choosePlacement({ ...placementInputOf(matching, slot), need, deadAgents });
  matching.judged.push(...judged);
  matching.lacksRoom ||= placement === null;
  if (placement === null) return false;
  if (portHistory === null) {
    const fitting = judged.filter(({ fits }) => fits).flatMap(({ offer }) => offer.offerIds);
    for (const id of fitting) matching.awaitHistory.add(id);
    return false;
  }
  const placed = placedSeat(want, placement, matching);
  assert(
    seatsOf(record).every(({ id }) => id !== placed.id),
    `duplicate seat ID ${placed.id}`,
  );
  matching.record = seatPlaced(record, placed, input.wallMs);
  const seat = matching.record.seats.at(-1) as Seat;
  const agent = operationsOn(matching, placement.rest);
  agent.operations.push(...firstOperations(matching, seat, placement));
  const { task } = seat;
  agent.launched.push({ task, slot, text: `placed on ${seat.hostname}`, reason: want.reason });
  return true;
}

function placementInputOf({ input, record, offers }: Matching, slot: string): PlacementInput {
  const { config, launchFailures, masterRegion, seenValues, maintenance = new Map(), wallMs } = input;
  const { framework, placement: rules } = config;
  const portHistory = input.portHistory ?? NO_PORT_HISTORY;
  const { role } = framework;
  return {
    offers,
    record,
    need: needOf(config),
    role,
    launchFailures,
    slot,
    rules,
    masterRegion,
    seenValues,
    portHistory,
    maintenance,
    wallMs,
  };
}

function placedSeat(
  { slot, run, resources }: Want & { kind: 'seat' },
  { offer, ports }: Placement,
  { input, record }: Matching,
): PlacedSeat {
  const { config, freshId, launchFailures } = input;
  const id = `${slot}-${freshId}`;
  const { agent, zone, region, attributes } = offer;
  const { kind, wal } = config.storage;
  return {
    id,
    slot,
    agentId: agent.id,
    agentAddress: agent.address,
    hostname: agent.hostname,
    zone,
    region,
    attributes,
    host: agent.host,
    ports,
    volumeId: id,
    storage: kind,
    ...(record.user === undefined ? {} : { user: record.user }),
    wal: wal === null ? null : { volumeId: walVolumeId(id), diskMb: wal.diskMb },
    nameShare: kind === 'persistent' ? NAME_SHARE : null,
    resources: resources ?? config.spec.resources,
    task: taskIdOf(slot, freshId),
    pinned: pinnedAfterFailure(config.spec, run, launchFailures.get(agent.id)?.seat),
  };
}

/** Returns the operations that reserve a new seat, create its volumes and launch its member. */
function firstOperations(matching: Matching, seat: Seat, placement: Placement): readonly Operation[] {
  if (seat.storage === 'sandbox') {
    const resources = placement.pieces.map(({ resource }) => resource);
    return [launchOperation(matching, seat, resources)];
  }
  const { role, principal } = matching.input.config.framework;
  const owner = ownerFor(seat, matching.record);
  const claim = claimOf(placement, { owner, seat, role, principal });
  return [
    ...reserveOperations(claim.reserve, reserveId(seat.id)),
    { type: 'CREATE', id: { value: createId(seat.id) }, create: { volumes: claim.create } },
    launchOperation(matching, seat, claim.task),
  ];
}

function relaunchMember(matching: Matching, want: Want & { kind: 'relaunch' }): boolean {
  const { input, offers } = matching;
  const record =
    want.isElsewhere === true ? withNewAddress(matching.record, want.seat, offers) : matching.record;
  const found = seatAndOffer({ ...matching, record }, want.seat);
  if (found === null || found.offer.agent.host !== found.seat.host) return false;
  const { seat, offer } = found;
  const { task, run, resources } = want;
  const { role } = input.config.framework;
  const resized = resources === undefined ? null : resizedSeat(offer, seat, resources, role);
  const unchanged = offeredSeat(offer, seat, role);
  const isOldDisk = !record.seats.includes(seat);
  const changed =
    isOldDisk && unchanged?.found.complete === false ? refilledSeat(offer, seat, role) : resized;
  const available = changed ?? (unchanged?.found.complete === true ? unchanged : null);
  if (available === null) return false;
  matching.record = seatRelaunched(record, seat.id, {
    task,
    run,
    ...(resized === null ? {} : { resources }),
    atMs: input.wallMs,
  });
  const next = seatsOf(matching.record).find(({ id }) => id === seat.id) as Seat;
  const copy = copyToLaunch(input.config.spec, seat, run);
  const agent = operationsOn(matching, available.rest);
  agent.operations.push(
    ...unreserveOperations(changed?.unreserve ?? []),
    ...reserveOperations(changed?.reserve ?? []),
    launchOperation(matching, next, available.task, copy),
  );
  const text = `launched again on ${next.hostname}`;
  agent.launched.push({ task, slot: next.slot, text, reason: want.reason });
  return true;
}

function launchNameTask(matching: Matching, want: Want & { kind: 'name' }): boolean {
  const { input, record } = matching;
  const { framework } = input.config;
  const found = seatAndOffer(matching, want.seat);
  const share = found === null ? null : offeredNameShare(found.offer, found.seat, framework.role);
  if (found === null || share === null) return false;
  const { seat } = found;
  const { task } = want;
  matching.record = nameLaunched(record, seat.id, task, input.wallMs);
  const owner = ownerFor(seat, record);
  const user = userOf(seat, record, framework);
  const info = nameTaskInfoOf({ user, owner, seat, task, resources: share.task });
  const agent = operationsOn(matching, share.rest);
  agent.operations.push({ type: 'LAUNCH', launch: { task_infos: [info] } });
  const text = `pointing the member’s client DNS name to ${seat.hostname}`;
  agent.launched.push({ task, slot: seat.slot, text, reason: want.reason });
  return true;
}

function vacateSeat(matching: Matching, { seat: id, takeOver, reason }: Want & { kind: 'vacate' }): boolean {
  const found = seatAndOffer(matching, id);
  if (found === null || !matching.lacksRoom) return false;
  const { offer } = found;
  const room = roomHeldBy(offer, found.seat);
  if (room.length > 0) {
    operationsOn(matching, offer).operations.push(...unreserveOperations(room));
    return true;
  }
  if (takeOver === undefined || offer.agent.host !== found.seat.host) return false;
  const { input, record } = matching;
  const { slot, run } = takeOver;
  const seat = { ...found.seat, slot };
  const refilled = refilledSeat(offer, seat, input.config.framework.role);
  const isVacant = record.seats.every((other) => other.slot !== slot || other.lost !== null);
  if (refilled === null || !isVacant || !isAllowed(offer, placementInputOf(matching, slot))) return false;
  const task = taskIdOf(slot, input.freshId);
  matching.record = seatRelaunched(seatTakenOver(record, seat), id, { task, run, atMs: input.wallMs });
  const agent = operationsOn(matching, refilled.rest);
  const launch = launchOperation(matching, matching.record.seats.at(-1) as Seat, refilled.task);
  agent.operations.push(...reserveOperations(refilled.reserve), launch);
  agent.launched.push({ task, slot, text: `placed on the old disk on ${seat.hostname}`, reason });
  return true;
}

function releaseSeat(matching: Matching, { seat: id }: Want & { kind: 'release' }): boolean {
  const leaving = matching.record.leaving.find(({ seat }) => seat.id === id)?.seat;
  const seat = { id, volumeId: leaving?.volumeId ?? id };
  const offer = matching.offers.find(({ resources }) => labelledFor(resources, seat).length > 0);
  if (offer === undefined) return false;
  const { destroy, unreserve } = resourcesToRelease(labelledFor(offer.resources, seat));
  const { freshId } = matching.input;
  const agent = operationsOn(matching, offer);
  if (destroy.length > 0) {
    const operationId = { value: destroyId(id, freshId) };
    agent.operations.push({ type: 'DESTROY', id: operationId, destroy: { volumes: destroy } });
  }
  // The operation ID later proves that the entire seat is released. Mesos may offer the name task's resources
  // separately, and only a recorded seat tells whether it has.
  const isWhole = leaving !== undefined && !isNameShareAlone(offer, leaving);
  agent.operations.push(...unreserveOperations(unreserve, isWhole ? unreserveId(id, freshId) : undefined));
  return true;
}

/** Looks up a seat in the cluster record and finds its agent's offer. Returns `null` if either is missing. */
function seatAndOffer(
  { record, offers }: Matching,
  seatId: string,
): { readonly seat: Seat; readonly offer: AgentOffer } | null {
  const seat = seatsOf(record).find(({ id }) => id === seatId);
  const offer = offers.find(({ agent }) => agent.id === seat?.agentId);
  return seat === undefined || offer === undefined ? null : { seat, offer };
}

/** Records `rest` as the unused part of an agent's offer. Returns the operations planned so far on that agent. */
function operationsOn(matching: Matching, rest: AgentOffer): AgentOperations {
  const { agents, offers } = matching;
  const agentId = rest.agent.id;
  matching.offers = offers.map((offer) => (offer.agent.id === agentId ? rest : offer));
  const agent = agents.get(agentId) ?? { offerIds: rest.offerIds, operations: [], launched: [] };
  agents.set(agentId, agent);
  return agent;
}

function acceptOf({ offerIds, operations, launched }: AgentOperations): Accept {
  const accept = {
    offer_ids: offerIds.map((value) => ({ value })),
    operations,
    filters: { refuse_seconds: REFUSE_REST_S },
  };
  return { call: { type: 'ACCEPT', accept }, launched };
}

function reserveOperations(resources: readonly Resource[], id?: string): readonly Operation[] {
  return resources.length === 0 ? [] : [{ type: 'RESERVE', ...idOf(id), reserve: { resources } }];
}

function unreserveOperations(resources: readonly Resource[], id?: string): readonly Operation[] {
  return resources.length === 0 ? [] : [{ type: 'UNRESERVE', ...idOf(id), unreserve: { resources } }];
}

/** Mesos reports an operation's result only if the operation has an ID. */
function idOf(value: string | undefined): { readonly id?: { readonly value: string } } {
  return value === undefined ? {} : { id: { value } };
}

/** @param filesSha256 if set, the task downloads nothing and runs the files on its volume that have this checksum */
function launchOperation(
  matching: Matching,
  seat: Seat,
  resources: readonly Resource[],
  filesSha256: string | null = null,
): Operation {
  const { config, schedulerKey } = matching.input;
  const info = memberTaskInfoOf({
    user: userOf(seat, matching.record, config.framework),
    artifact:
      filesSha256 === null ? artifactOf(seat.pinned.artifact, config) : { kind: 'volume', filesSha256 },
    owner: ownerFor(seat, matching.record),
    seat,
    schedulerKey,
    killGraceMs: config.spec.killGraceMs,
    resources,
  });
  return { type: 'LAUNCH', launch: { task_infos: [info] } };
}

function ownerFor(seat: Seat, { framework, cluster, epoch }: ClusterRecord): Ownership {
  return ownershipOf(seat, { framework: framework.name, cluster, epoch: epoch.number });
}
