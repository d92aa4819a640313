import type { RandomStream } from './prng.ts';
import type { SimStorage } from './sim-config.ts';
import type { World } from './world.ts';

/** Something that happens to a simulated cluster: a failure, or an action of an operator. */
export interface Fault {
  /** A unique name. Scenarios can select faults by name prefix. */
  readonly name: string;
  /** The storage kinds that the fault applies to. Default: all. */
  readonly on?: readonly SimStorage[];
  /** Whether the fault can be injected now. Default: always. */
  readonly possible?: (world: World) => boolean;
  /**
   * The storage kinds on which this fault destroys a voter's data. Scenarios never let more than a minority of the
   * voters lose data at the same time. Default: none.
   */
  readonly losesDataOn?: readonly SimStorage[];
  /** Resolves once the fault has been injected. May advance virtual time. */
  inject(context: Injection): Promise<void>;
}

export interface Injection {
  readonly world: World;
  readonly random: RandomStream;
  readonly storage: SimStorage;
  /** The target of a single-host fault. Chosen from the hosts that have a seat, if there are any. */
  readonly host: string;
  /** The hosts of all seats. */
  readonly seats: readonly string[];
  /** Adds a line to the story (the simulation's event log). */
  say(text: string): void;
  /** Calls `undo` after `durationMs`. Randomly either waits for that call or returns immediately. */
  undoAfter(durationMs: number, undo: () => void): Promise<void>;
}

export const ON_VOLUMES: readonly SimStorage[] = ['persistent', 'mount'];
export const ANYWHERE: readonly SimStorage[] = [...ON_VOLUMES, 'sandbox'];
