import type { EtcdStatus } from '../etcd/port.ts';
import { compareUint64 } from '../protocol/identifiers.ts';
import { includesAddress } from '../protocol/launch.ts';
import type { EtcdMember, LogPosition, MemberStatus, SupervisorPhase } from '../protocol/member-status.ts';
import type { Order, OrderProblem } from '../protocol/orders.ts';
import type { DataDraft } from '../protocol/recovery/jobs.ts';
import type { ClusterOrder } from './cluster-orders.ts';
import type { SpaceOrder } from './space-orders.ts';
import type { StoredIdentity } from './volume.ts';

/**
 * Pure functions that decide how the supervisor handles an order, an etcd exit or a poll result. `order-work.ts` and
 * `member-etcd.ts` execute these decisions.
 */
export type DataProblem = NonNullable<MemberStatus['dataProblem']>;
export type DataState = 'absent' | 'empty' | 'present';

export interface MemberView {
  readonly slot: string;
  readonly cluster: string;
  readonly peerUrl: string;
  readonly identity: StoredIdentity | null;
  /** The state of the data directory for `identity.epoch`. */
  readonly data: DataState;
  /** The highest Raft log position that this member has reported, as stored on the volume. */
  readonly floor: LogPosition | null;
  readonly isOutvoted: boolean;
  readonly draft: DataDraft | null;
  readonly etcd: 'down' | 'running' | 'backing-off';
  /** An unresolved problem with the member's data, or `null` if none has been detected. */
  readonly dataProblem: DataProblem | null;
}

export interface InitialMember {
  readonly name: string;
  readonly peerUrl: string;
}

export type Work =
  | { readonly kind: 'nothing'; readonly message: string }
  | {
      readonly kind: 'refuse';
      readonly problem: OrderProblem;
      readonly message: string;
      /** A data problem that was detected while checking the order. */
      readonly dataProblem: DataProblem | null;
    }
  /** Stop etcd if it is running, create an empty data directory, then store the identity. */
  | { readonly kind: 'create-data'; readonly identity: StoredIdentity }
  /** Set `started` in the stored identity before starting etcd. */
  | {
      readonly kind: 'start';
      readonly identity: StoredIdentity;
      readonly mode: 'bootstrap' | 'join' | 'resume';
      readonly initialCluster: readonly InitialMember[];
      /** Whether to skip etcd's initial corruption check. Applies to this start only. */
      readonly unchecked: boolean;
    }
  /** Make the draft the member's data, then start etcd. */
  | { readonly kind: 'adopt-draft'; readonly identity: StoredIdentity }
  | (Order & { readonly kind: 'run-job' | 'discard' | 'tls' | 'password' | 'crash' | 'mark-outvoted' })
  /** A restart is already scheduled, so skip the delay and start etcd now. */
  | { readonly kind: 'retry-now' }
  | { readonly kind: 'stop'; readonly graceMs: number }
  /** Execute the order through the local etcd's API. */
  | (Order & (ClusterOrder | SpaceOrder));

/** Determines the action needed to execute an accepted order on this member. */
export function workFor(view: MemberView, order: Order): Work {
  switch (order.kind) {
    case 'fence':
      return { kind: 'nothing', message: 'fenced' };
    case 'prepare':
      return prepare(view, order);
    case 'start':
      return start(view, order);
    case 'stop':
      return view.etcd === 'down'
        ? { kind: 'nothing', message: 'etcd is not running' }
        : { kind: 'stop', graceMs: order.args.graceMs };
    case 'run-job':
    case 'tls':
    case 'password':
    case 'crash':
      return order;
    case 'mark-outvoted':
      if (view.identity === null) return refuse('data-missing', 'the volume holds no data');
      return view.identity.epoch === order.args.epoch ? order : wrongEpoch(view.identity);
    case 'start-draft':
      return startDraft(view, order);
    case 'discard':
      return discard(view, order);
    default:
      return refusalToAsk(view, order) ?? order;
  }
}

function prepare(view: MemberView, order: Order & { kind: 'prepare' }): Work {
  const { identity } = view;
  const fresh: StoredIdentity = {
    slot: view.slot,
    cluster: view.cluster,
    epoch: order.epoch,
    attempt: order.attempt,
    token: order.args.token,
    started: false,
    removed: false,
    clusterId: null,
    memberId: null,
  };
  if (identity === null || order.epoch > identity.epoch) return { kind: 'create-data', identity: fresh };
  if (order.epoch < identity.epoch || order.attempt < identity.attempt) return wrongEpoch(identity);
  if (order.attempt > identity.attempt) {
    if (identity.clusterId === null) return { kind: 'create-data', identity: fresh };
    // Never overwrite the data of a cluster that has already formed (invariant S5).
    return refuse(
      'already-started',
      `cannot overwrite the data on this volume because the cluster has already formed (epoch ${identity.epoch})`,
    );
  }
  if (identity.token !== order.args.token) {
    return refuse('wrong-epoch', 'the data directory was prepared with a different cluster token');
  }
  if (identity.started)
    return refuse('already-started', 'etcd has already been started with this data directory');
  if (view.data === 'present')
    return refuse('not-empty', 'the data directory contains an unexpected etcd WAL');
  if (view.data === 'absent' || identity.slot !== view.slot) return { kind: 'create-data', identity: fresh };
  return { kind: 'nothing', message: 'already prepared' };
}

type StartArgs = (Order & { kind: 'start' })['args'];

function start(view: MemberView, order: Order & { kind: 'start' }): Work {
  const { identity } = view;
  const { args } = order;
  if (identity === null) {
    if (args.mode !== 'resume') return refuse('not-prepared', 'no data directory was prepared');
    return refuse('data-missing', 'cannot restart etcd because the volume holds no data', 'data-missing');
  }
  if (order.epoch !== identity.epoch || order.attempt !== identity.attempt) return wrongEpoch(identity);
  if (identity.removed)
    return refuse('removed', 'this member was removed from the cluster, so its data cannot be reused');
  if (view.isOutvoted) return refuse('removed', 'this member was outvoted, so its data is only kept');
  const foreign = foreignTo(view, identity, args);
  if (foreign !== null) return refuse('data-foreign', foreign, 'data-foreign');
  if (view.etcd === 'running') return { kind: 'nothing', message: 'etcd is already running' };
  // The previous join may have failed because its member list was stale. Retry with the list from the new order.
  const retriesJoin = view.etcd === 'backing-off' && args.mode === 'join' && view.data === 'empty';
  if (view.etcd === 'backing-off' && !retriesJoin && args.unchecked !== true) return { kind: 'retry-now' };
  const started: StoredIdentity = {
    ...identity,
    started: true,
    clusterId: identity.clusterId ?? args.clusterId,
    memberId: identity.memberId ?? args.memberId,
  };
  return args.mode === 'resume'
    ? resume(view, identity, started, args)
    : first(view, retriesJoin ? { ...identity, started: false } : identity, started, args);
}

function resume(
  view: MemberView,
  identity: StoredIdentity,
  started: StoredIdentity,
  { floor, unchecked }: StartArgs,
): Work {
  if (!identity.started) {
    // etcd has never run on this volume. If the member once reported a Raft log position, it has lost its data.
    const lost = floor === null ? null : 'data-missing';
    return refuse('data-missing', 'cannot restart etcd because it has never run on this volume', lost);
  }
  if (view.data !== 'present') {
    return refuse(
      'data-missing',
      'etcd has run on this volume before, but its WAL is missing',
      'data-missing',
    );
  }
  if (floor !== null && isBehind(view.floor, floor)) {
    const known =
      view.floor === null ? 'no Raft position' : `term ${view.floor.term}, index ${view.floor.index}`;
    const message =
      `the data was rolled back: the volume records ${known}, ` +
      `but the member had reached Raft term ${floor.term}, index ${floor.index}`;
    return refuse('data-rolled-back', message, 'data-rolled-back');
  }
  if (view.dataProblem !== null) {
    return refuse(REFUSAL_OF[view.dataProblem], `the data is unusable: ${view.dataProblem}`);
  }
  // etcd needs no peer list to restart. `--initial-cluster-state=existing` keeps it from forming a new cluster.
  const initialCluster = [{ name: view.slot, peerUrl: view.peerUrl }];
  return { kind: 'start', identity: started, mode: 'resume', initialCluster, unchecked: unchecked === true };
}

function first(view: MemberView, identity: StoredIdentity, started: StoredIdentity, args: StartArgs): Work {
  if (identity.started)
    return refuse('already-started', 'etcd has already been started with this data directory');
  if (view.data === 'absent') return refuse('not-prepared', 'the prepared data directory is missing');
  if (view.data === 'present')
    return refuse('not-empty', 'the data directory contains an unexpected etcd WAL');
  const own = args.initialCluster.find((member) => member.name === view.slot);
  if (own?.peerUrl !== view.peerUrl) {
    const named = own === undefined ? 'no URL' : own.peerUrl;
    return refuse(
      'malformed',
      `the initial cluster lists ${named} for ${view.slot}, but the member's peer URL is ${view.peerUrl}`,
    );
  }
  const { mode, initialCluster } = args;
  return { kind: 'start', identity: started, mode, initialCluster, unchecked: false };
}

function startDraft(view: MemberView, order: Order & { kind: 'start-draft' }): Work {
  const { identity, draft, slot, cluster } = view;
  const { epoch, attempt } = order;
  const { token } = order.args;
  if (identity !== null && identity.epoch > epoch) return wrongEpoch(identity);
  if (identity?.epoch === epoch && identity.started) {
    if (identity.token !== token)
      return refuse('already-started', `etcd has already run on other data in epoch ${epoch}`);
    if (order.args.stopped) return { kind: 'nothing', message: 'the data is in place' };
    const args: StartArgs = {
      mode: 'resume',
      token,
      initialCluster: [],
      clusterId: null,
      memberId: null,
      floor: null,
    };
    const work = start(view, { ...order, kind: 'start', args });
    // Skip the corruption check on a founder's first start. etcd responds to its peers only after that check, so the
    // founders would wait for each other until the check times out. The scheduler has already compared the founders'
    // data hashes.
    return work.kind === 'start' ? { ...work, unchecked: view.floor === null } : work;
  }
  if (draft?.epoch !== epoch || draft.attempt !== attempt || draft.token !== token) {
    return refuse(
      'data-missing',
      `the volume has no draft for epoch ${epoch}, attempt ${attempt}`,
      'data-missing',
    );
  }
  const { clusterId, memberId } = draft;
  const adopted = {
    slot,
    cluster,
    epoch,
    attempt,
    token,
    started: true,
    removed: false,
    clusterId,
    memberId,
  };
  return { kind: 'adopt-draft', identity: adopted };
}

/** Refuses to delete what may be the member's only usable data (invariant S8). */
function discard({ identity, draft }: MemberView, order: Order & { kind: 'discard' }): Work {
  if (identity?.epoch === order.epoch && identity.started) return order;
  if (order.args.what === 'old-epochs') {
    return refuse('wrong-epoch', `the old data is kept until etcd has been started in epoch ${order.epoch}`);
  }
  if (draft?.epoch !== order.epoch || draft.attempt !== order.attempt) return order;
  return refuse('not-empty', `the draft is kept because it holds the data of epoch ${order.epoch}`);
}

/** Maps each data problem to the error code used to reject an order. */
export const REFUSAL_OF: Readonly<Record<DataProblem, OrderProblem>> = {
  'data-missing': 'data-missing',
  'data-foreign': 'data-foreign',
  'data-rolled-back': 'data-rolled-back',
  'volume-missing': 'volume-missing',
  corrupt: 'volume-error',
};

/** Rejects the order if etcd is not running, or if its data is from a different epoch or bootstrap attempt. */
function refusalToAsk(view: MemberView, order: Order): Work | null {
  const { identity } = view;
  if (identity === null || view.etcd !== 'running')
    return refuse('not-running', 'etcd is not running on this member');
  return order.epoch === identity.epoch && order.attempt === identity.attempt ? null : wrongEpoch(identity);
}

function foreignTo({ slot }: MemberView, identity: StoredIdentity, args: StartArgs): string | null {
  if (identity.slot !== slot) return `the data on the volume belongs to ${identity.slot}`;
  if (identity.token !== args.token) return 'the data was prepared with another cluster token';
  for (const key of ['clusterId', 'memberId'] as const) {
    if (args[key] !== null && identity[key] !== null && args[key] !== identity[key]) {
      return `the data on the volume has ${key} ${identity[key]}, but the scheduler expects ${args[key]}`;
    }
  }
  return null;
}

function wrongEpoch(identity: StoredIdentity): Work {
  return refuse(
    'wrong-epoch',
    `the order does not match the volume, ` +
      `which belongs to epoch ${identity.epoch}, bootstrap attempt ${identity.attempt}`,
  );
}

function refuse(problem: OrderProblem, message: string, dataProblem: DataProblem | null = null): Work {
  return { kind: 'refuse', problem, message, dataProblem };
}

/**
 * Whether the Raft log position on the volume (`known`) is behind the position reported earlier (invariant S4). The
 * supervisor stores each position before reporting it, and positions never decrease. A lower stored position therefore
 * means that the volume was restored from an old copy. {@link checkPollResult} separately detects a truncated WAL.
 */
export function isBehind(known: LogPosition | null, reported: LogPosition): boolean {
  if (known === null) return true;
  return compareUint64(known.term, reported.term) < 0 || compareUint64(known.index, reported.index) < 0;
}

/** Combines two Raft log positions by taking the higher term and the higher index. */
export function raiseFloor(floor: LogPosition | null, seen: LogPosition): LogPosition {
  if (floor === null) return seen;
  return {
    term: compareUint64(floor.term, seen.term) < 0 ? seen.term : floor.term,
    index: compareUint64(floor.index, seen.index) < 0 ? seen.index : floor.index,
  };
}

/** Returns `null` if the data has no problem. Another slot's data is none until etcd is to start on it. */
export function checkData(view: Pick<MemberView, 'cluster' | 'identity' | 'data'>): DataProblem | null {
  const { identity } = view;
  if (identity === null) return null;
  if (identity.cluster !== view.cluster) return 'data-foreign';
  return identity.started && !identity.removed && view.data !== 'present' ? 'data-missing' : null;
}

export function phaseOf(view: MemberView, volumeProblem: boolean): SupervisorPhase {
  const { identity } = view;
  if (view.etcd === 'running') return 'running';
  if (identity?.removed === true) return 'removed';
  if (volumeProblem || view.dataProblem !== null) return 'failed';
  if (view.etcd === 'backing-off') return 'backing-off';
  if (identity === null || view.data === 'absent') return 'idle';
  return identity.started ? 'stopped' : 'prepared';
}

export type PollVerdict =
  | { readonly kind: 'fine' }
  /** etcd reported its cluster ID and member ID for the first time. The caller must store them. */
  | { readonly kind: 'learned'; readonly identity: StoredIdentity }
  /** The local etcd belongs to another cluster. Stop it so that clients cannot reach the wrong cluster. */
  | { readonly kind: 'foreign'; readonly message: string }
  /** etcd is serving, but the cluster has lost Raft log entries that this member once had. */
  | { readonly kind: 'rolled-back'; readonly message: string };

/**
 * Compares the local etcd's status with the stored identity and log position.
 * @param look.confirmed true if a linearizable read has succeeded, which proves that the member has caught up
 */
export function checkPollResult(
  view: MemberView,
  look: {
    readonly status: EtcdStatus;
    readonly members: readonly EtcdMember[];
    readonly confirmed: boolean;
  },
): PollVerdict {
  const { identity, floor } = view;
  const { status } = look;
  if (identity === null) return { kind: 'fine' };
  for (const key of ['clusterId', 'memberId'] as const) {
    if (identity[key] !== null && identity[key] !== status[key]) {
      return { kind: 'foreign', message: `etcd reports ${key} ${status[key]}, expected ${identity[key]}` };
    }
  }
  if (identity.clusterId === null || identity.memberId === null) {
    // The response may come from an unrelated etcd process that is listening on this member's port.
    const own = look.members.find((member) => member.id === status.memberId);
    if (own !== undefined && !includesAddress(own.peerUrls, view.peerUrl)) return { kind: 'fine' };
    // etcd reports IDs even before the cluster has formed. Trust the IDs only after a quorum read (invariant S5).
    if (identity.clusterId === null && !look.confirmed) return { kind: 'fine' };
    const { clusterId, memberId } = status;
    return { kind: 'learned', identity: { ...identity, clusterId, memberId } };
  }
  const position = { term: status.raftTerm, index: status.raftIndex };
  if (look.confirmed && floor !== null && isBehind(position, floor)) {
    const message =
      `etcd is at Raft term ${position.term}, index ${position.index}, but it had already reached ` +
      `term ${floor.term}, index ${floor.index}`;
    return { kind: 'rolled-back', message };
  }
  return { kind: 'fine' };
}
