import type { Clock } from '../../../src/base/ports.ts';
import { createDrillKeeper, type DrillKeeper } from '../../../src/framework/drills/drill-keeper.ts';
import type { LiveDrillName } from '../../../src/protocol/live-drill.ts';
import type { MemberStatus } from '../../../src/protocol/member-status.ts';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import type { CommandAnswer } from '../../../src/reconcile/command-answers.ts';
import type { Action } from '../../../src/reconcile/decision.ts';
import type { Observation } from '../../../src/reconcile/observation.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryStore } from '../../sim/memory-store.ts';
import { type SmallMember, SmallWorld } from '../small-world.ts';

export const DRILL_ID = 'tuesday';

/** A healthy cluster whose scheduler allows drills, with the real keeper of drills and a command that sends heartbeats. */
export class DrillWorld extends SmallWorld {
  readonly store = createMemoryStore();
  keeper: DrillKeeper = this.#newKeeper();
  /** What the command reports in each heartbeat, or `null` if it is silent. */
  pauseMs: number | null = 0;
  /** If set, crash orders wait here until {@link deliver} is called. */
  inTransit: Action[] | null = null;
  /** The processes that were killed, such as `etcd of etcd-1`. */
  readonly kills: string[] = [];
  readonly #pids = new Map<string, number>();

  constructor(size = 3, storage: SmallWorld['storage'] = 'persistent') {
    super(size);
    this.storage = storage;
    this.spec = { ...this.spec, allowsDrills: true };
    this.until(() => this.isWhole());
    this.leader = this.member('etcd-0').memberId;
  }

  open(name: LiveDrillName, id = DRILL_ID): CommandAnswer {
    return this.tell({ kind: 'drill', verb: 'open', id, name, by: 'alice' });
  }

  break(slot: string): CommandAnswer {
    return this.tell({ kind: 'drill', verb: 'break', id: DRILL_ID, slot, by: 'alice' });
  }

  abort(): CommandAnswer {
    return this.tell({ kind: 'drill', verb: 'abort', by: 'bob' });
  }

  /** Runs passes for this long. Between them, the command is heard and the history is written. */
  async run(durationMs: number, stepMs = 500): Promise<void> {
    for (let passedMs = 0; passedMs < durationMs; passedMs += stepMs) {
      this.step(stepMs);
      this.keeper.afterPass({ record: this.record });
      if (this.pauseMs !== null) await this.keeper.hear(DRILL_ID, this.pauseMs);
      await new Promise(setImmediate);
    }
  }

  /** The next scheduler knows only what was stored. */
  replaceScheduler(): void {
    const stored = parseRecord(serializeRecord(this.record));
    this.record = { ...stored, generation: stored.generation + 1 };
    this.keeper = this.#newKeeper();
  }

  deliver(): void {
    for (const action of this.inTransit?.splice(0) ?? []) this.#crash(action);
  }

  /** Lets each supervisor restart its etcd. */
  restartEtcds(): void {
    for (const member of this.members.values()) if (member.phase === 'backing-off') member.phase = 'running';
  }

  override observe(elapsedMs: number): Observation {
    return { ...super.observe(elapsedMs), drill: this.keeper.observe(this.record) };
  }

  protected override status(member: SmallMember): MemberStatus {
    const status = super.status(member);
    const etcd = status.etcd && { ...status.etcd, restarts: 0, pid: this.#pidOf(member) };
    return { ...status, etcd };
  }

  protected override act(action: Action): void {
    if (action.kind !== 'order' || action.body.kind !== 'crash') super.act(action);
    else if (this.inTransit === null) this.#crash(action);
    else this.inTransit.push(action);
  }

  #pidOf({ phase, seat }: SmallMember): number {
    return phase === 'running' ? (this.#pids.get(seat.id) ?? 100) : 0;
  }

  /** A relaunched task may give its etcd the same pid again, as it does in a pid namespace. */
  #crash(action: Action): void {
    if (action.kind !== 'order' || action.body.kind !== 'crash') return;
    const { target, pid } = action.body.args;
    const { id, slot, task } = action.seat;
    const member = this.members.get(id);
    const isAddressed = this.record.seats.some((seat) => seat.task === task);
    if (member?.up !== true || !isAddressed || this.#pidOf(member) !== pid) return;
    this.kills.push(`${target} of ${slot}`);
    if (target === 'supervisor') this.end(slot, 'ended');
    else {
      this.#pids.set(id, pid + 1);
      member.phase = 'backing-off';
    }
  }

  #newKeeper(): DrillKeeper {
    const now = (): number => this.nowMs;
    const clock: Clock = { wallMs: now, monotonicMs: now, sleep: () => Promise.resolve() };
    return createDrillKeeper({ store: this.store, clock, log: silentLogger, onChange: () => undefined });
  }
}
