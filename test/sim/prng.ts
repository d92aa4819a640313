import type { Ids, Random } from '../../src/base/ports.ts';

/**
 * The source of all randomness in a simulation. Every consumer has its own stream, which depends only on the seed and
 * the consumer's name. Adding a consumer or a draw therefore does not affect the other streams.
 */
export interface Chance {
  /** Returns the stream with this name. Later calls return the same stream without resetting it. */
  stream(name: string): RandomStream;
  /** Returns a generator of IDs that are unique within a run, backed by the stream with this name. */
  ids(name: string): Ids;
}

export interface RandomStream extends Random {
  /** Uniform in [low, high). */
  between(low: number, high: number): number;
  /** Uniform among the integers low … high, both included. */
  integer(low: number, high: number): number;
  /** Returns `true` with this probability. */
  chance(probability: number): boolean;
  /** Returns one of the items. The list must not be empty. */
  pick<T>(items: readonly T[]): T;
  /** Returns a new list with the items in random order. */
  shuffle<T>(items: readonly T[]): T[];
}

export function createChance(seed: number): Chance {
  const streams = new Map<string, RandomStream>();
  const stream = (name: string): RandomStream => {
    const known = streams.get(name);
    if (known !== undefined) return known;
    const created = streamOf(sfc32(hash32(`${seed}/${name}`)));
    streams.set(name, created);
    return created;
  };
  return {
    stream,
    ids: (name) => {
      const random = stream(`ids/${name}`);
      return { uuid: () => uuidOf(random) };
    },
  };
}

/** By this draw of the network, a cluster has formed and has its leader. */
const SKIPPING_AT = 730;

/** Gives the same numbers at first, and then leaves some out. */
export function skipping(random: RandomStream, skippedDraws: number): RandomStream {
  let draws = 0;
  return streamOf(() => {
    draws += 1;
    if (draws === SKIPPING_AT) for (let left = skippedDraws; left > 0; left -= 1) random.next();
    return random.next();
  });
}

function streamOf(next: () => number): RandomStream {
  const integer = (low: number, high: number) => low + Math.floor(next() * (high - low + 1));
  return {
    next,
    integer,
    between: (low, high) => low + next() * (high - low),
    chance: (probability) => next() < probability,
    pick: <T>(items: readonly T[]): T => items[integer(0, items.length - 1)] as T,
    shuffle: (items) => {
      const shuffled = [...items];
      for (let last = shuffled.length - 1; last > 0; last -= 1) {
        const other = integer(0, last);
        [shuffled[last], shuffled[other]] = [shuffled[other] as never, shuffled[last] as never];
      }
      return shuffled;
    },
  };
}

/** Chris Doty-Humphrey's sfc32 with the usual warm-up of fifteen rounds. */
function sfc32(seed: number): () => number {
  let a = 0x9e3779b9;
  let b = seed | 0;
  let c = hash32(`sfc32/${seed}`) | 0;
  let counter = 1;
  const next = () => {
    const sum = (((a + b) | 0) + counter) | 0;
    counter = (counter + 1) | 0;
    a = b ^ (b >>> 9);
    b = (c + (c << 3)) | 0;
    c = ((c << 21) | (c >>> 11)) + sum;
    c |= 0;
    return (sum >>> 0) / 0x1_0000_0000;
  };
  for (let round = 0; round < 15; round += 1) next();
  return next;
}

/** FNV-1a with a final avalanche, so that names that differ in one letter give very different seeds. */
function hash32(text: string): number {
  let hash = 0x811c9dc5;
  for (let position = 0; position < text.length; position += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(position), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

function uuidOf(random: RandomStream): string {
  let text = '';
  while (text.length < 32) text += '0123456789abcdef'[random.integer(0, 15)];
  const variant = '89ab'[random.integer(0, 3)];
  return `${text.slice(0, 8)}-${text.slice(8, 12)}-4${text.slice(13, 16)}-${variant}${text.slice(17, 20)}-${text.slice(20)}`;
}
