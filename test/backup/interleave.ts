import { type ArchiveStore, ArchiveStoreError } from '../../src/backup/store/store-port.ts';
import type { MemoryArchiveStore } from '../sim/memory-archive-store.ts';
import type { RandomStream } from '../sim/prng.ts';

/**
 * Interleaves the store calls of several actors by running one step of a random actor at a time. Any actor can
 * therefore be paused anywhere for any duration. Runs are reproducible from the seed.
 */
export interface Interleaving {
  /** Returns an actor's view of the store. Each call waits for a turn before starting and before returning. */
  storeOf(actor: string): ArchiveStore;
  /** The actor gets no more turns. */
  kill(actor: string): void;
  /** The probability that a call fails before starting or before returning. An append can also fail midway. */
  failing: number;
  /** Gives a turn to one actor. Returns `false` if no actor is waiting. */
  step(): Promise<boolean>;
}

interface Waiting {
  readonly actor: string;
  readonly go: () => void;
}

export function interleave(memory: MemoryArchiveStore, random: RandomStream): Interleaving {
  let waiting: Waiting[] = [];
  const dead = new Set<string>();
  /** This actor gets extra turns for a while, so that the actors run at different speeds. */
  let favourite: string | null = null;

  const failed = () => new ArchiveStoreError('unavailable', 'injected failure');
  const turn = async (actor: string): Promise<void> => {
    await new Promise<void>((resolve) => waiting.push({ actor, go: resolve }));
    if (random.chance(run.failing)) throw failed();
  };
  const around = async <T>(actor: string, work: () => Promise<T>): Promise<T> => {
    await turn(actor);
    const result = await work();
    await turn(actor);
    return result;
  };

  const run: Interleaving = {
    failing: 0,
    kill: (actor) => {
      dead.add(actor);
      waiting = waiting.filter((each) => each.actor !== actor);
    },
    step: async () => {
      // First let all work finish that does not need a turn.
      await new Promise<void>((resolve) => setImmediate(resolve));
      waiting = waiting.filter(({ actor }) => !dead.has(actor));
      if (waiting.length === 0) return false;
      if (random.chance(0.1)) favourite = random.chance(0.5) ? random.pick(waiting).actor : null;
      const favoured = waiting.filter(({ actor }) => actor === favourite);
      const chosen = random.pick(favoured.length > 0 && random.chance(0.9) ? favoured : waiting);
      waiting = waiting.filter((each) => each !== chosen);
      chosen.go();
      return true;
    },
    storeOf: (actor) => {
      const { growing } = memory;
      return {
        ...memory,
        put: async (key, content, options) =>
          await around(actor, async () => await memory.put(key, content, options)),
        head: async (key, signal) => await around(actor, async () => await memory.head(key, signal)),
        read: async function* (key, options) {
          await turn(actor);
          for await (const part of memory.read(key, options)) {
            const middle = random.integer(0, part.byteLength);
            yield part.subarray(0, middle);
            await turn(actor);
            yield part.subarray(middle);
          }
        },
        list: async function* (prefix, options) {
          await turn(actor);
          yield* memory.list(prefix, options);
        },
        growing:
          growing === null
            ? null
            : {
                create: async (key, first, signal) =>
                  await around(actor, async () => {
                    const object = await growing.create(key, first, signal);
                    let isBroken = false;
                    return {
                      close: object.close,
                      append: async (bytes) => {
                        if (isBroken) throw failed();
                        isBroken = true;
                        const middle = random.integer(0, bytes.byteLength);
                        await turn(actor);
                        await object.append(bytes.subarray(0, middle));
                        await turn(actor);
                        await object.append(bytes.subarray(middle));
                        await turn(actor);
                        isBroken = false;
                      },
                    };
                  }),
              },
      };
    },
  };
  return run;
}
