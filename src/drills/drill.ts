import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';
import type { Connect } from './drill-client.ts';
import type { Faults } from './drill-site.ts';
import type { RepairName } from './repairs.ts';

/** A drill that an operator can run. */
export interface Drill<Needed extends Faults> extends Script<Needed> {
  /** What the drill breaks. */
  readonly breaks: string;
  /** What clients can feel or lose. */
  readonly risks: string;
  readonly sizeMin: 1 | 3;
}

/** One way to break a cluster, and the repair that must follow. */
export interface Script<Needed extends Faults> {
  readonly name: string;
  readonly repair: RepairName;
  /** The timeouts that the repair waits for. Those that are `skipped` delay it only in production. */
  readonly timeouts?: readonly {
    readonly option: string;
    /** The name of the wait in production, if the option has a default of its own for this failure. */
    readonly wait?: string;
    readonly skipped?: true;
  }[];
  /** What else would be different in production. */
  readonly note?: string;
  play(scene: Scene<Needed>): Promise<void>;
}

/** A healthy cluster under the load of a writer and a watcher. All waits are bounded. */
export interface Scene<Offered extends Faults> {
  readonly faults: Offered;
  readonly connect: Connect;
  readonly signal: AbortSignal;
  /** The prefix for any further keys. */
  readonly prefix: string;
  /** The status before the fault. */
  readonly before: PublishedView;
  readonly leader: PublishedMember;
  readonly followers: readonly PublishedMember[];
  /** Injects the fault from which all times are counted. Call it once. Without `fault`, it only marks the time. */
  strike(
    description: string,
    targets: readonly PublishedMember[],
    fault?: () => Promise<unknown>,
  ): Promise<void>;
  /** Undoes the rest of the fault once the cluster is at full strength. */
  afterRepair(undo: () => Promise<void>): void;
  /** Tells the person who is watching what else the drill does. */
  say(text: string): void;
  /** Declares that only the writes up to this revision are sure to survive. By default, all are. */
  holds(revision: bigint): void;
  until<T>(what: string, attempt: (signal: AbortSignal) => Promise<T | null | false>): Promise<T>;
  /** Waits for a status that was requested after this call, and meets the condition. */
  awaitView(what: string, condition: (view: PublishedView) => boolean): Promise<PublishedView>;
  /** Waits for more acknowledged writes, and returns the revision of the last one. */
  awaitWrites(count: number): Promise<bigint>;
}
