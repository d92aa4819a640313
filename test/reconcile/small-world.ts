import { readPin } from '../../src/protocol/artifact-pin.ts';
import { includesAddress, PROTOCOL_VERSION, peerUrlOf } from '../../src/protocol/launch.ts';
import {
  type EtcdMember,
  type MemberStatus,
  NO_MAINTENANCE_RESULTS,
  type Probe,
} from '../../src/protocol/member-status.ts';
import { type ClusterRecord, newRecord, seatsOf } from '../../src/protocol/record/cluster-record.ts';
import type { Seat, TaskEnd } from '../../src/protocol/record/seat.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import { applyCommand, type OperatorCommand } from '../../src/reconcile/commands.ts';
import { decide } from '../../src/reconcile/decide.ts';
import type { Action, Decision, Want } from '../../src/reconcile/decision.ts';
import { violationOf } from '../../src/reconcile/decision-checks.ts';
import { type Comparison, questionOf } from '../../src/reconcile/members/comparison.ts';
import type {
  MemberView,
  Observation,
  OfferedSeat,
  Spec,
  Stray,
  TaskEvidence,
} from '../../src/reconcile/observation.ts';
import { NO_RESULTS } from '../../src/reconcile/recovery/requests.ts';
import { nameLaunched, seatPlaced, seatRelaunched, seatReleased } from '../../src/reconcile/seats.ts';
import { RECOVERY_SPEC } from './recovery-spec.ts';

/**
 * A minimal cluster to test `decide`: tasks start and orders are carried out immediately, and etcd is only a list
 * of members. Tests set delays and failures by hand.
 */
export interface SmallMember {
  seat: Seat;
  /** Whether the supervisor responds. */
  up: boolean;
  phase: MemberStatus['phase'];
  identity: MemberStatus['identity'];
  fence: MemberStatus['fence'];
  memberId: string | null;
  applied: bigint;
  /** The highest log position stored on the member's volume. */
  floor: MemberStatus['floor'];
  dataProblem: MemberStatus['dataProblem'];
  lostFiles?: MemberStatus['lostFiles'];
  servesPeers: boolean;
  /** The supervisor's protocol version. */
  space: MemberStatus['space'];
  /** Whether etcd refuses to start because its data is inconsistent with its peers. */
  differs: boolean;
  sizeBytes: number;
  inUseBytes: number;
  /** The hash of the member's data. */
  hash: number;
  /** How many of the last writes are missing from that data. */
  lacks?: bigint;
}

const SPEC: Spec = {
  size: 3,
  bootstrapWindowMs: 5_000,
  unreachableTimeoutMs: 60_000,
  volumeTimeoutMs: 120_000,
  launchTimeoutMs: 300_000,
  killGraceMs: 10_000,
  autoCompactionRetentionMs: 0,
  compactKeepRevisions: 10_000,
  artifact: 'checkout',
  kept: new Map(),
  etcd: { heartbeatIntervalMs: 100, electionTimeoutMs: 1000, quotaBytes: 2 ** 31, snapshotCount: 10_000 },
  resources: { cpus: 1, memMb: 512, diskMb: 1024 },
  updateStrategy: 'serial',
  updateStepTimeoutMs: 600_000,
  recovery: RECOVERY_SPEC,
};

function blankRecord(size: number): ClusterRecord {
  return newRecord({
    cluster: 'cluster-1',
    framework: { name: 'etcd', id: 'framework-1' },
    size,
    token: 'token-1',
    openedAtMs: 0,
  });
}

export class SmallWorld {
  /** Of every supervisor. */
  build = 'test';
  spec: Spec;
  record: ClusterRecord;
  nowMs = 1_000_000;
  /** How far the wall clock has jumped. */
  wallJumpMs = 0;
  passes = 0;
  /** etcd's member list. */
  listed: EtcdMember[] = [];
  clusterId = 'c1';
  applied = 100n;
  /** The cluster version that every etcd reports. */
  clusterVersion = '3.4.0';
  /** The requested downgrade, which takes a few seconds to become effective. */
  downgrade: { readonly to: string; readonly atMs: number } | null = null;
  /** The leader's ID. If that member is not a running voter, the first running voter is the leader. */
  leader: string | null = null;
  /** Whether a new etcd serves its peers. */
  servePeers = true;
  /** The storage of new seats. */
  storage: Seat['storage'] = 'persistent';
  /** Whether agents have capacity to add resources to a seat. */
  hasRoom = true;
  /** Whether a task launched on this seat fails immediately. */
  failing: (seat: Seat) => boolean = () => false;
  /** Whether the etcd of this seat exits soon after each start. */
  cannotStart: (seat: Seat) => boolean = () => false;
  /** Whether suitable offers exist for new seats. */
  offersFit = true;
  readonly members = new Map<string, SmallMember>();
  readonly tasks = new Map<string, TaskEvidence>();
  readonly offered = new Map<string, OfferedSeat>();
  readonly agentsGone = new Set<string>();
  readonly maintenance = new Map<string, number>();
  /** Tasks that the master has not reported in this subscription. */
  readonly unanswered = new Set<string>();
  pingTimeoutMs: number | undefined;
  strays: Stray[] = [];
  /** How long the unresponsive members have been unresponsive. */
  silentMs = 1_000;
  /** How long the responsive members have been reporting that they are not serving clients. */
  notServingMs = 0;
  /** How long the members without a leader have been reporting that. */
  leaderlessMs = 0;
  /** Mesos accepts kills, but they never arrive. */
  killsAreLost = false;
  archive: Observation['archive'] = null;
  expiredRevision: string | null = null;
  alarms: { memberId: string; alarm: string }[] = [];
  suspects: string[] = [];
  copies: string[] = [];
  /** Whether supervisors are new enough to report the hash with which etcd has refused to start. */
  knowsRefusal = true;
  /** Which requests require authentication: none, only changes (as in etcd 3.4), or status requests too. */
  asksForUser: 'no' | 'for-changes' | 'always' = 'no';
  /** The bytes in use after a compaction. */
  compactedBytes: number | null = null;
  /** A compaction of an earlier revision frees nothing. */
  freedAtRevision = 0n;
  /** Defragmentations start, but never finish. */
  rewritesHang = false;
  /** Every agent offers the resources of a name task. */
  nameShares = false;
  /** The kinds of orders that supervisors reject. */
  readonly refuse = new Set<string>();
  /** A chronological log of all actions. */
  readonly story: string[] = [];
  last: Decision | null = null;

  constructor(size = 3) {
    this.spec = { ...SPEC, size };
    this.record = blankRecord(size);
  }

  observe(elapsedMs: number): Observation {
    this.passes += 1;
    const seen: Observation = {
      wallMs: this.nowMs + this.wallJumpMs,
      monotonicMs: this.nowMs,
      elapsedMs,
      freshId: `${this.passes}`.padStart(8, '0'),
      mesos: {
        subscribed: true,
        pingTimeoutMs: this.pingTimeoutMs,
        unanswered: new Set(this.unanswered),
        tasks: new Map(this.tasks),
        offered: new Map(this.offered),
        agentsGone: new Set(this.agentsGone),
        markedGone: new Set(this.agentsGone),
        maintenance: new Map(this.maintenance),
        strays: [...this.strays],
      },
      members: new Map([...this.members].map(([id, member]) => [id, this.view(member)])),
      archive: this.archive,
      expiredRevision: this.expiredRevision,
      revisions: [],
      upToDateAgesMs: new Map(),
      recovery: NO_RESULTS,
    };
    return {
      ...seen,
      data: { comparison: this.compare(seen), suspects: this.suspects, copies: this.copies },
    };
  }

  /** Every member answers at once. */
  private compare(seen: Observation): Comparison | null {
    if (this.record.space?.doubt === undefined) return null;
    const { id, running, refused } = questionOf({ record: this.record, seen });
    const asked = [...running, ...(refused ? [refused] : [])].map(({ seat, process }) => {
      const { hash = 0, lacks = 0n } = this.members.get(seat.id) ?? {};
      const revision = String(this.applied - lacks);
      return [
        seat.id,
        { process, answer: { hash, revision, reached: revision, compactRevision: '3' } },
      ] as const;
    });
    return { question: id, tries: 1, asked: new Map(asked) };
  }

  /** Carries out an operator's command. */
  tell(command: OperatorCommand): CommandAnswer {
    const { record, answer } = applyCommand(this.record, command, { spec: this.spec, seen: this.observe(0) });
    this.record = record;
    return answer;
  }

  /** One pass: decide, store, act. */
  step(elapsedMs = 100): Decision {
    this.nowMs += elapsedMs;
    const before = this.record;
    const seen = this.observe(elapsedMs);
    const decision = decide(this.spec, before, seen);
    this.record = decision.record;
    this.last = decision;
    for (const want of decision.wants) this.fulfil(want);
    // The scheduler does not notice a released seat until its next pass.
    const after = { ...this.record, leaving: decision.record.leaving };
    const violation = violationOf({ before, seen, decision, after });
    if (violation !== null) throw new Error(`the decision breaks ${violation}`);
    for (const action of decision.actions) this.act(action);
    return decision;
  }

  /** Steps until `done`. After `stepsMax` steps, throws an error that explains why the cluster is blocked. */
  until(done: () => boolean, stepsMax = 60, elapsedMs = 100): void {
    for (let step = 0; step < stepsMax; step += 1) {
      if (done()) return;
      this.step(elapsedMs);
    }
    if (!done())
      throw new Error(`not reached: ${JSON.stringify(this.last?.blocked)}\n${this.story.join('\n')}`);
  }

  isWhole(): boolean {
    const { intent, leaving, seats, size } = this.record;
    const settled = intent === null && leaving.length === 0 && seats.length === size;
    return settled && this.last?.health.state === 'healthy';
  }

  seat(slot: string): Seat {
    const seat = this.record.seats.find((one) => one.slot === slot && one.lost === null);
    if (seat === undefined) throw new Error(`no seat holds ${slot}`);
    return seat;
  }

  member(slot: string): SmallMember {
    const member = this.members.get(this.seat(slot).id);
    if (member === undefined) throw new Error(`${slot} never ran`);
    return member;
  }

  /** Terminates the slot's task. `standing` specifies how reliable the termination report is. */
  end(slot: string, standing: TaskEnd['standing'], state = 'TASK_FAILED', reason = ''): void {
    const seat = this.seat(slot);
    const source = standing === 'ended' ? 'SOURCE_EXECUTOR' : 'SOURCE_MASTER';
    const end = { standing, state, source, reason, message: 'ended by the test', atMs: this.nowMs };
    this.tasks.set(seat.task, { kind: 'over', end, agentId: seat.agentId });
    const member = this.member(slot);
    member.up = false;
    if (standing === 'ended' && seat.storage === 'persistent')
      this.offered.set(seat.id, { volume: true, complete: true });
  }

  loseAgent(slot: string): void {
    this.end(slot, 'asserted', 'TASK_GONE_BY_OPERATOR');
    this.agentsGone.add(this.seat(slot).agentId);
  }

  voters(): string[] {
    return this.listed.filter((member) => !member.isLearner).map((member) => member.id);
  }

  private view(member: SmallMember): MemberView {
    if (!member.up)
      return { status: null, ageMs: Number.POSITIVE_INFINITY, failingMs: this.silentMs, notServingMs: 0 };
    const status = this.status(member);
    const leaderlessMs = status.probe?.leaderId === null ? this.leaderlessMs : undefined;
    return { status, ageMs: 10, failingMs: 0, notServingMs: this.notServingMs, leaderlessMs };
  }

  protected status(member: SmallMember): MemberStatus {
    return {
      protocol: PROTOCOL_VERSION,
      build: this.build,
      cluster: this.record.cluster,
      slot: member.seat.slot,
      seat: member.seat.id,
      task: seatsOf(this.record).find((seat) => seat.id === member.seat.id)?.task ?? member.seat.task,
      sequence: this.passes,
      phase: member.phase,
      problem: member.phase === 'backing-off' ? 'etcd exited' : null,
      dataProblem: member.dataProblem,
      lostFiles: member.lostFiles,
      fence: member.fence,
      identity: member.identity,
      floor: member.floor,
      etcd: {
        version: this.versionOf(member),
        pid: 1,
        restarts: member.phase === 'backing-off' ? 5 : 0,
        lastExit: null,
        servesPeers: member.servesPeers,
      },
      probe: member.phase === 'running' && this.asksForUser !== 'always' ? this.probe(member) : null,
      warnings: [],
      program: this.versionOf(member),
      busy: null,
      needsUser: this.needsUser(member),
      differs: member.differs,
      ...(member.differs &&
        this.knowsRefusal && {
          refusal: { hash: member.hash, revision: String(this.applied), compactRevision: '3' },
        }),
      space: member.space,
    };
  }

  private storageVersion(): string {
    const { clusterVersion, downgrade } = this;
    if (downgrade === null || this.nowMs - downgrade.atMs > 4_000) return clusterVersion;
    return clusterVersion.replace(/\.(\d+)\./, (_, minor) => `.${Number(minor) + 1}.`);
  }

  private versionOf({ seat }: SmallMember): string {
    const pinned = this.record.seats.find((one) => one.id === seat.id)?.pinned ?? seat.pinned;
    return readPin(pinned.artifact).etcd ?? '3.4.23';
  }

  private needsUser(member: SmallMember): MemberStatus['needsUser'] {
    if (member.phase !== 'running' || this.asksForUser === 'no') return null;
    const quorum = this.probe(member).leaderId !== null;
    // If only changes require authentication, a member without a quorum does not report that it is enabled.
    return quorum || this.asksForUser === 'always' ? { quorum } : null;
  }

  protected probe(member: SmallMember): Probe {
    const me = this.listed.find((one) => one.id === member.memberId);
    const voters = this.listed.filter((one) => !one.isLearner);
    const running = [...this.members.values()].filter((one) => one.up && one.phase === 'running');
    const voting = running.filter((one) => voters.some((voter) => voter.id === one.memberId));
    const quorum = voting.length > voters.length / 2;
    const candidates = voting.map((one) => one.memberId ?? '').sort();
    const chosen = candidates.find((id) => id === this.leader) ?? candidates[0] ?? null;
    const leader = quorum ? chosen : null;
    return {
      ageMs: 0,
      version: this.versionOf(member),
      clusterVersion: this.clusterVersion,
      clusterId: this.clusterId,
      memberId: member.memberId ?? '0',
      leaderId: leader,
      isLearner: me?.isLearner ?? true,
      raftTerm: '2',
      raftIndex: member.applied.toString(),
      raftAppliedIndex: member.applied.toString(),
      revision: member.applied.toString(),
      dbSizeBytes: member.sizeBytes,
      dbSizeInUseBytes: member.inUseBytes,
      errors: [],
      storageVersion: this.storageVersion(),
      downgradeTo: this.downgrade?.to ?? null,
      alarms: [...this.alarms],
      confirmedMembers: quorum && me?.isLearner === false ? [...this.listed] : null,
      localMembers: [...this.listed],
    };
  }

  private fulfil(want: Want): void {
    if (want.kind === 'release') {
      this.story.push(`release ${want.seat}`);
      this.offered.delete(want.seat);
      this.strays = this.strays.filter(({ seat }) => seat !== want.seat);
      this.record = seatReleased(this.record, want.seat);
      return;
    }
    if (want.kind === 'vacate') {
      if (!this.offersFit) this.story.push(`vacate ${want.seat}`);
      return;
    }
    if (want.kind === 'relaunch') {
      const offer = this.offered.get(want.seat);
      if (offer === undefined || (offer.elsewhere !== undefined && !want.isElsewhere)) return;
      this.offered.delete(want.seat);
      const { task, run } = want;
      const resources = this.hasRoom ? want.resources : undefined;
      this.record = seatRelaunched(this.record, want.seat, { task, run, resources, atMs: this.nowMs });
      const member = this.members.get(want.seat);
      if (member === undefined) return;
      this.story.push(`relaunch ${member.seat.slot}`);
      const launched = this.record.seats.find((seat) => seat.id === want.seat);
      if (launched !== undefined && this.failing(launched)) {
        this.end(launched.slot, 'ended');
        return;
      }
      member.up = true;
      if (member.phase === 'running' || member.phase === 'backing-off') member.phase = 'stopped';
      this.tasks.set(want.task, {
        kind: 'alive',
        state: 'TASK_RUNNING',
        agentId: member.seat.agentId,
        healthy: true,
      });
      return;
    }
    if (want.kind === 'name') {
      if (!this.nameShares) return;
      this.record = nameLaunched(this.record, want.seat, want.task, this.nowMs);
      this.story.push(`name ${want.seat}`);
      this.tasks.set(want.task, { kind: 'alive', state: 'TASK_RUNNING', agentId: null, healthy: true });
      return;
    }
    if (!this.offersFit) return;
    const number = this.members.size + 1;
    this.record = seatPlaced(
      this.record,
      {
        id: `seat-${number}`,
        slot: want.slot,
        agentId: `agent-${number}`,
        agentAddress: `10.0.0.${number}:5051`,
        hostname: `host-${number}`,
        zone: null,
        region: null,
        attributes: {},
        host: `10.0.0.${number}`,
        ports: { peer: 2380, client: 2379, supervisor: 2378 },
        volumeId: `volume-${number}`,
        storage: this.storage,
        wal: null,
        nameShare: null,
        resources: this.spec.resources,
        task: `${want.slot}__${number}`,
        pinned: want.run,
      },
      this.nowMs,
    );
    this.story.push(`place ${want.slot} on host-${number}`);
    const seat = this.record.seats.at(-1);
    if (seat === undefined) return;
    this.members.set(seat.id, {
      seat,
      up: true,
      phase: 'idle',
      identity: null,
      fence: { epoch: 0, generation: 0 },
      memberId: null,
      applied: 0n,
      floor: null,
      dataProblem: null,
      servesPeers: this.servePeers,
      space: NO_MAINTENANCE_RESULTS,
      differs: false,
      sizeBytes: 1_000,
      inUseBytes: 900,
      hash: 7,
    });
    this.tasks.set(seat.task, { kind: 'alive', state: 'TASK_RUNNING', agentId: seat.agentId, healthy: null });
  }

  protected act(action: Action): void {
    if (action.kind === 'kill') {
      this.story.push(`kill ${action.task}`);
      if (this.killsAreLost) return;
      const end: TaskEnd = {
        standing: 'ended',
        state: 'TASK_KILLED',
        source: 'SOURCE_EXECUTOR',
        reason: '',
        message: '',
        atMs: this.nowMs,
      };
      this.tasks.set(action.task, { kind: 'over', end, agentId: action.agentId });
      const seats = seatsOf(this.record);
      const killed = seats.find((seat) => seat.task === action.task);
      if (killed === undefined) return;
      if (killed.storage === 'persistent') this.offered.set(killed.id, { volume: true, complete: true });
      const member = this.members.get(killed.id);
      if (member !== undefined) member.up = false;
      return;
    }
    const member = this.members.get(action.seat.id);
    if (member === undefined || !member.up) return;
    const { body } = action;
    if (this.refuse.has(body.kind)) {
      this.story.push(`${member.seat.slot} refuses ${body.kind}`);
      return;
    }
    this.story.push(
      `${body.kind} ${member.seat.slot}${'memberId' in body.args ? ` ${body.args.memberId}` : ''}`,
    );
    member.fence = { epoch: action.epoch, generation: this.record.generation };
    switch (body.kind) {
      case 'prepare':
        member.phase = 'prepared';
        member.identity = {
          epoch: action.epoch,
          attempt: action.attempt,
          token: body.args.token,
          started: false,
          clusterId: null,
          memberId: null,
        };
        return;
      case 'start':
        if (!member.differs || body.args.unchecked === true)
          this.startEtcd(member, body.args.mode, body.args.initialCluster);
        return;
      case 'member-add':
        if (this.listed.some((one) => one.peerUrls.includes(body.args.peerUrl))) return;
        this.listed.push(this.listing('', body.args.peerUrl, true));
        return;
      case 'member-remove':
        this.listed = this.listed.filter((one) => one.id !== body.args.memberId);
        for (const one of this.members.values()) {
          if (one.memberId === body.args.memberId && one.phase === 'running') one.phase = 'removed';
        }
        return;
      case 'member-promote':
        this.listed = this.listed.map((one) =>
          one.id === body.args.memberId ? { ...one, isLearner: false } : one,
        );
        return;
      case 'fence':
      case 'mark-outvoted':
        return;
      case 'stop':
        if (member.phase === 'running' || member.differs)
          Object.assign(member, { phase: 'stopped', differs: false });
        return;
      case 'move-leader':
        this.leader = body.args.memberId;
        return;
      case 'downgrade': {
        const { to } = body.args;
        if (to !== null && this.downgrade !== null) return;
        this.downgrade = to === null ? null : { to: `${to}.0`, atMs: this.nowMs };
        if (this.downgrade !== null) this.clusterVersion = this.downgrade.to;
        return;
      }
      case 'defragment':
        if (this.rewritesHang) return;
        member.sizeBytes = member.inUseBytes;
        member.space = { ...member.space, defragmented: body.args.run };
        return;
      case 'compact':
        this.story.push(`to revision ${body.args.revision}`);
        if (BigInt(body.args.revision) >= this.freedAtRevision)
          for (const one of this.members.values()) one.inUseBytes = this.compactedBytes ?? one.inUseBytes;
        member.space = { ...member.space, compacted: body.args.revision };
        return;
      case 'disarm':
        this.alarms = this.alarms.filter(
          ({ memberId, alarm }) => memberId !== body.args.memberId || alarm !== body.args.alarm,
        );
        return;
      case 'hash-kv':
      case 'crash':
      case 'member-update':
      case 'password':
      case 'tls':
      case 'measure-space':
      case 'run-job':
      case 'start-draft':
      case 'discard':
        return;
    }
  }

  private startEtcd(
    member: SmallMember,
    mode: string,
    initial: readonly { name: string; peerUrl: string }[],
  ): void {
    const url = peerUrlOf(member.seat);
    if (mode === 'bootstrap' && this.listed.length === 0) {
      this.listed = initial.map((one) => this.listing(one.name, one.peerUrl, false));
    }
    const mine = this.listed.find((one) => includesAddress(one.peerUrls, url));
    member.memberId = mine?.id ?? member.memberId;
    this.listed = this.listed.map((one) => (one === mine ? { ...one, name: member.seat.slot } : one));
    if (member.identity !== null) {
      member.identity = {
        ...member.identity,
        started: true,
        clusterId: this.clusterId,
        memberId: member.memberId,
      };
    }
    member.differs = false;
    const seat = this.record.seats.find((one) => one.id === member.seat.id) ?? member.seat;
    member.phase = this.cannotStart(seat) ? 'backing-off' : 'running';
    member.applied = this.applied;
  }

  private listing(name: string, peerUrl: string, isLearner: boolean): EtcdMember {
    const id = `a${(Number(peerUrl.replace(/\D/g, '')) % 100_000_007).toString(16)}`;
    return { id, name, peerUrls: [peerUrl], clientUrls: [], isLearner };
  }
}
