import { createQuorumHistory } from '../../../src/framework/members/quorum-history.ts';
import { highestUint64 } from '../../../src/protocol/identifiers.ts';
import type { MemberStatus } from '../../../src/protocol/member-status.ts';
import type { RecoveryReport } from '../../../src/protocol/record/recovery.ts';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import {
  type DataFile,
  type Job,
  type JobResult,
  NO_RECOVERY_WORK,
  REVISION_BUMP,
  type RecoveryStatus,
} from '../../../src/protocol/recovery/jobs.ts';
import type { CommandAnswer } from '../../../src/reconcile/command-answers.ts';
import type { RecoverCommand } from '../../../src/reconcile/commands/recovery-commands.ts';
import type { Action, Decision } from '../../../src/reconcile/decision.ts';
import type { Observation, RecoverySpec } from '../../../src/reconcile/observation.ts';
import type { ArchiveEnd, Survey } from '../../../src/reconcile/places/sight.ts';
import { type AddressState, NO_REQUESTS, type PowerState } from '../../../src/reconcile/recovery/requests.ts';
import { seenPlace } from '../places/seen-places.ts';
import { type SmallMember, SmallWorld } from '../small-world.ts';

/**
 * A {@link SmallWorld} whose supervisors run recovery jobs. A member's log index equals its revision. The cluster is
 * healthy, unless `isNew` is set.
 */
export class RecoveryWorld extends SmallWorld {
  /** The results of address probes, keyed by host name. The default is `unknown`. */
  readonly addresses = new Map<string, AddressState>();
  /** The answers of the power check, keyed by host name. The default is `unknown`. */
  readonly power = new Map<string, PowerState['answer']>();
  /** The term of each slot's last log entry. The default is 2. */
  readonly terms = new Map<string, string>();
  /** What is wrong with each slot's log. The default is nothing. */
  readonly logDamage = new Map<string, string>();
  /** The slots whose own data cannot be salvaged. */
  readonly tornSlots = new Set<string>();
  /** Jobs that do not succeed, keyed by `<kind> <slot>`. */
  readonly faults = new Map<string, 'failed' | 'unusable' | 'wrong-hash'>();
  /** The jobs that the member's disk fails, as `<kind> <slot>`. A draft finds the file altered, and so do its fetchers. */
  readonly diskFaults = new Set<string>();
  /** The agents in `agentsGone` that have returned with a new ID instead of being marked gone. */
  readonly reborn = new Set<string>();
  archiveEnd: ArchiveEnd | { readonly problem: string } = {
    newestEpoch: 1,
    highestRevision: '100',
    restorable: { revision: '100', atMs: this.nowMs },
  };
  rival: { readonly rival?: string } = {};
  /** `null` stands for an empty copy. */
  copyEnd: RecoveryWorld['archiveEnd'] | null = null;
  /** How far a build gets in a place whose data is damaged. */
  readonly intactUpTo = new Map<string, string>();
  restoreProblems: Omit<Survey, 'places'> = {};
  fenceProblem: string | null = null;
  archivingProblem: string | null = null;
  readonly #work = new Map<string, RecoveryStatus>();
  #history = createQuorumHistory();

  constructor(
    options: Partial<RecoverySpec> & {
      readonly size?: number;
      readonly hasArchive?: boolean;
      readonly isNew?: boolean;
    } = {},
  ) {
    const { size = 3, hasArchive = false, isNew = false, ...recovery } = options;
    super(size);
    this.spec = { ...this.spec, recovery: { ...this.spec.recovery, ...recovery } };
    if (hasArchive) this.archive = { archivedRevision: '100', verifiedFull: null };
    if (isNew) return;
    this.until(() => this.isWhole());
    this.run(3_000);
    this.story.length = 0;
  }

  get report(): RecoveryReport | undefined {
    return this.record.recoveries.at(-1);
  }

  run(durationMs: number): void {
    for (let doneMs = 0; doneMs < durationMs; doneMs += 1_000) this.step(1_000);
  }

  untilEpoch(number: number): void {
    this.until(() => this.record.epoch.number === number && this.last?.listed != null);
  }

  loseAgents(...slots: readonly string[]): void {
    for (const slot of slots) this.loseAgent(slot);
  }

  /** The hosts stop responding, and Mesos reports their tasks as unreachable. Returns a function that undoes this. */
  cutOff(...slots: readonly string[]): () => void {
    const members = slots.map((slot) => ({ member: this.member(slot), ...this.seat(slot) }));
    for (const { member, task, agentId } of members) {
      member.up = false;
      this.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
    }
    return () => {
      for (const { member, task, agentId } of members) {
        member.up = true;
        this.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: null });
      }
    };
  }

  restartScheduler(downMs: number): void {
    this.nowMs += downMs;
    this.record = { ...parseRecord(serializeRecord(this.record)), generation: this.record.generation + 1 };
    this.#history = createQuorumHistory();
    this.last = null;
  }

  restartSupervisor(slot: string): void {
    this.#change(this.member(slot), { job: null });
    this.end(slot, 'ended');
  }

  setQuorumAge(member: SmallMember, quorumAgeMs: number | null): void {
    this.#change(member, { quorumAgeMs });
  }

  approve(changes: Partial<RecoverCommand> = {}): CommandAnswer {
    const defaults = { outage: null, source: null, hostsOff: [], mayDropAuthentication: false };
    return this.tell({ kind: 'recover', by: 'an operator', ...defaults, ...changes });
  }

  override observe(elapsedMs: number): Observation {
    const seen = super.observe(elapsedMs);
    const { probe, power, fence, survey, archiveFile }: Decision['requests'] =
      this.last?.requests ?? NO_REQUESTS;
    this.story.push(...fence.map(({ hostname }) => `switch off ${hostname}`));
    return {
      ...seen,
      ...this.#history(this.record, seen.members, this.nowMs),
      mesos: {
        ...seen.mesos,
        markedGone: new Set([...this.agentsGone].filter((id) => !this.reborn.has(id))),
      },
      recovery: {
        proxies: [],
        addresses: new Map(probe.map(({ id, hostname }) => [id, this.addresses.get(hostname) ?? 'unknown'])),
        power: new Map(
          power.map(({ id, hostname }) => [id, { answer: this.power.get(hostname) ?? 'unknown' }]),
        ),
        fenced: new Map(fence.map(({ id }) => [id, { problem: this.fenceProblem }])),
        survey:
          survey === null
            ? null
            : {
                id: survey,
                places: [seenPlace('archive', this.archiveEnd, this.rival), seenPlace('copy', this.copyEnd)],
                ...this.restoreProblems,
              },
        archivedFile: archiveFile && { id: archiveFile.id, problem: this.archivingProblem },
      },
    };
  }

  protected override status(member: SmallMember): MemberStatus {
    return { ...super.status(member), recovery: this.#workOf(member) };
  }

  protected override act(action: Action): void {
    const before = action.kind === 'order' ? this.members.get(action.seat.id)?.identity : undefined;
    super.act(action);
    const member = action.kind === 'order' ? this.members.get(action.seat.id) : undefined;
    if (action.kind !== 'order' || member?.up !== true) return;
    const { body } = action;
    if (body.kind === 'prepare' && before != null && before.epoch < action.epoch)
      this.#change(member, { hasOldEpochs: true });
    else if (body.kind === 'start-draft') this.#startDraft(member);
    else if (body.kind === 'discard') {
      this.story.push(`${body.args.what} deleted`);
      this.#change(
        member,
        body.args.what === 'old-epochs' ? { hasOldEpochs: false } : { hasWorkFiles: false, draft: null },
      );
    } else if (body.kind === 'run-job') {
      const { id, job } = body.args;
      const name = `${job.kind} ${member.seat.slot}`;
      this.story.push(name);
      if (this.diskFaults.has(name)) {
        const state = job.kind === 'write-draft' ? 'unusable' : 'failed';
        const problem = 'the work file has changed';
        this.#change(member, {
          job: { id, state, problem, isDiskFault: true, progress: null, result: null },
        });
        return;
      }
      const builder = this.members.get(this.record.recovery?.builder?.seat ?? '');
      const isFileAltered = job.kind === 'fetch' && this.diskFaults.has(`write-draft ${builder?.seat.slot}`);
      const isTorn =
        job.kind === 'build' && job.source.kind === 'disk' && this.tornSlots.has(member.seat.slot);
      const fault = isTorn ? 'unusable' : isFileAltered ? 'failed' : this.faults.get(name);
      const outcome =
        fault === 'failed' || fault === 'unusable'
          ? { state: fault, problem: 'broken by the test', result: null }
          : ({
              state: 'done',
              problem: null,
              result: this.#resultOf(member, job, fault === 'wrong-hash'),
            } as const);
      this.#change(member, {
        job: { id, progress: null, ...outcome },
        hasWorkFiles: job.kind !== 'read-log',
      });
    }
  }

  #resultOf(member: SmallMember, job: Job, isAltered: boolean): JobResult {
    const revision = String(member.applied);
    const sha256 = (isAltered ? 'b' : 'a').repeat(64);
    switch (job.kind) {
      case 'read-log': {
        member.phase = 'stopped';
        const last = { term: this.terms.get(member.seat.slot) ?? '2', index: revision };
        return { kind: job.kind, log: { last, damage: this.logDamage.get(member.seat.slot) ?? null } };
      }
      case 'build':
        return { kind: job.kind, file: { ...this.#fileOf(revision, job), sha256 } };
      case 'fetch':
        return { kind: job.kind, sha256 };
      case 'write-draft': {
        const { epoch, attempt, token } = job;
        const memberId = `b${epoch}${member.seat.slot.at(-1)}`;
        this.#change(member, { draft: { epoch, attempt, token, sha256, clusterId: `c${epoch}`, memberId } });
        return { kind: job.kind };
      }
      case 'trial':
        throw new Error('a trial has no result');
      case 'examine':
        return { kind: job.kind, found: { revision, changes: 0, keys: [], snapshot: 'snapshot' } };
    }
  }

  #fileOf(onDisk: string, { source, raiseAbove }: Job & { kind: 'build' }): Omit<DataFile, 'sha256'> {
    const place = this.record.recovery?.read?.place ?? 'archive';
    const end = place === 'copy' ? this.copyEnd : this.archiveEnd;
    const head = this.intactUpTo.get(place) ?? (end === null || 'problem' in end ? '0' : end.highestRevision);
    const target = source.kind === 'archive' && source.target !== 'head' ? source.target : head;
    const diskRevision = 'addArchive' in source ? onDisk : null;
    const archiveRevision = !('addArchive' in source) || source.addArchive ? target : null;
    const revision = highestUint64([diskRevision ?? '0', archiveRevision ?? '0']);
    const headRevision =
      raiseAbove === null ? revision : String(BigInt(highestUint64([revision, raiseAbove])) + REVISION_BUMP);
    const rest = { sizeBytes: 1, forkRevision: null, provenRevision: null, authentication: false, notes: [] };
    return { revision, headRevision, committedRevision: revision, diskRevision, archiveRevision, ...rest };
  }

  #startDraft(member: SmallMember): void {
    const { draft } = this.#workOf(member);
    if (draft === null) return;
    const { sha256: _, ...identity } = draft;
    this.#change(member, { ...NO_RECOVERY_WORK, hasOldEpochs: member.identity !== null });
    this.clusterId = draft.clusterId;
    this.applied = BigInt(this.report?.result?.file.headRevision ?? 0);
    this.listed = this.record.epoch.members.map(({ slot, peerUrl }) => {
      return {
        id: `b${draft.epoch}${slot.at(-1)}`,
        name: slot,
        peerUrls: [peerUrl],
        clientUrls: [],
        isLearner: false,
      };
    });
    member.identity = { ...identity, started: true };
    member.memberId = draft.memberId;
    member.applied = this.applied;
    member.dataProblem = null;
    member.phase = 'running';
  }

  #workOf({ seat }: SmallMember): RecoveryStatus {
    return this.#work.get(seat.id) ?? NO_RECOVERY_WORK;
  }

  #change(member: SmallMember, changes: Partial<RecoveryStatus>): void {
    this.#work.set(member.seat.id, { ...this.#workOf(member), ...changes });
  }
}
