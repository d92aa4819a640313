import fc from 'fast-check';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import type { MemoryArchiveStore } from '../../sim/memory-archive-store.ts';

/** What matches is hurt as one: an object, or a folder. */
const PARTS = {
  data: /^.*\/data$/,
  document: /^.*\/full\.json$/,
  mark: /^.*\/thinned$/,
  backup: /^.*\/fulls\/[^/]+\//,
  segment: /^.*\/log\/.*/,
  pack: /^.*\/packs\/.*/,
  epochDocument: /^.*\/epoch\.json$/,
  epoch: /^epochs\/\d+\//,
  retention: /^retention\/.*/,
  list: /^thinned\.json$/,
} as const;

export interface Fault {
  readonly part: keyof typeof PARTS;
  /** Counts from the oldest, or from the newest if it is negative. */
  readonly which: number | 'all';
  readonly how: 'missing' | 'cut' | 'flipped' | 'unreadable';
}

export const anyFault: fc.Arbitrary<Fault> = fc.record({
  part: fc.constantFrom(...(Object.keys(PARTS) as Fault['part'][]), 'data', 'document', 'backup'),
  which: fc.oneof(fc.integer({ min: -3, max: 8 }), fc.constant('all' as const)),
  how: fc.constantFrom('missing', 'missing', 'missing', 'cut', 'flipped', 'unreadable'),
});

export type Hurt = ReadonlyMap<string, Fault['how']>;

/** Chooses among the objects that the store has now. */
export function chooseObjects({ objects }: MemoryArchiveStore, faults: readonly Fault[]): Hurt {
  const keys = [...objects.keys()].sort();
  return new Map(
    faults.flatMap(({ part, which, how }) => {
      const matching = keys.filter((key) => PARTS[part].test(key));
      const groups = [...Map.groupBy(matching, (key) => PARTS[part].exec(key)?.[0]).values()];
      const chosen = which === 'all' ? matching : (groups.at(which % groups.length) ?? []);
      return chosen.map((key) => [key, how] as const);
    }),
  );
}

/** Hurts the objects while `work` runs. A missing one comes back in any case, and a damaged one unless it was deleted. */
export async function whileHurt(
  store: MemoryArchiveStore,
  hurt: Hurt,
  work: (store: ArchiveStore) => Promise<void>,
): Promise<void> {
  const { objects } = store;
  const originals = [...objects].filter(([key]) => hurt.has(key));
  for (const [key, bytes] of originals) {
    const how = hurt.get(key);
    if (how === 'missing') objects.delete(key);
    if (how === 'cut') objects.set(key, bytes.subarray(0, bytes.length >> 1));
    if (how === 'flipped')
      objects.set(key, Buffer.from(bytes.map((byte, at) => (at % 16 === 9 ? ~byte : byte))));
  }

  try {
    await work({
      ...store,
      async *read(key, options) {
        if (hurt.get(key) === 'unreadable' && objects.has(key))
          throw new ArchiveStoreError('denied', `${key} cannot be read`);
        yield* store.read(key, options);
      },
    });
  } finally {
    for (const [key, bytes] of originals)
      if (hurt.get(key) === 'missing' || objects.has(key)) objects.set(key, bytes);
  }
}
