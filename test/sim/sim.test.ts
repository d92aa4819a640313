import { describe, expect, test } from 'vitest';
import type { Processes, StateStore } from '../../src/base/ports.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { parseRecord } from '../../src/protocol/record/stored-record.ts';
import { runScenario } from './scenario.ts';
import { testSeed } from './seeds.ts';
import { SEEDS_THAT_FAILED } from './seeds-that-failed.ts';
import type { FaultyParts } from './world.ts';

describe('seeds that found a bug in the past', () => {
  test.each([...SEEDS_THAT_FAILED])('seed $seed: $showed', async ({ seed }) => {
    await testSeed(seed);
  });
});

describe('the simulation', () => {
  test('the same seed produces the same simulation', async () => {
    for (const seed of [1, 2, 3]) {
      const [first, second] = [await runScenario({ seed }), await runScenario({ seed })];
      expect(second.hash).toBe(first.hash);
      expect(second.steps).toBe(first.steps);
    }
  });
});

/** Each test swaps in a faulty component and expects the corresponding invariant check to fail. */
describe('the simulation detects', () => {
  /** @param first a seed that has detected the fault before. Later seeds are tried if it no longer does. */
  const found = async (faultyParts: FaultyParts, invariant: string, first = 1): Promise<boolean> => {
    for (let seed = first; seed < first + 60; seed += 1) {
      const { failure } = await runScenario({ seed, faultyParts });
      if (failure?.includes(`${invariant} violated`) === true) return true;
    }
    return false;
  };

  test('a store that forgets the `go` phase', async () => {
    const store = (inner: StateStore) => forgetfulStore(inner, (record) => record.epoch.phase === 'go');
    expect(await found({ store }, 'S5')).toBe(true);
  });

  test('a store that forgets intents', async () => {
    const store = (inner: StateStore) => forgetfulStore(inner, (record) => record.intent !== null);
    expect(await found({ store }, 'S2')).toBe(true);
  });

  test('a supervisor that does not see that its etcd was removed', async () => {
    expect(await found({ processes: hideRemoval }, 'S4', 18)).toBe(true);
  });
});

/** A store that only pretends to save some records. `load` still returns such a record until the next save. */
function forgetfulStore(store: StateStore, forgets: (record: ClusterRecord) => boolean): StateStore {
  let claimed: { readonly bytes: Uint8Array; readonly version: string } | null = null;
  let real: string | null = null;
  let claims = 0;
  return {
    ...store,
    load: async () => {
      const stored = await store.load();
      real = stored?.version ?? null;
      return claimed ?? stored;
    },
    save: async (bytes) => {
      if (forgets(parseRecord(bytes))) {
        claims += 1;
        claimed = { bytes, version: `claimed ${claims}` };
        return claimed.version;
      }
      claimed = null;
      real = await store.save(bytes, real);
      return real;
    },
  };
}

/** Makes an etcd that exited because its member was removed look as if it had crashed. */
function hideRemoval(processes: Processes): Processes {
  return {
    start: async (spec) => {
      const { onLine } = spec;
      const process = await processes.start({
        ...spec,
        onLine: (line, stream) => {
          if (!line.includes('permanently removed')) onLine?.(line, stream);
        },
      });
      const exit = process.exit.then((result) => (result.code === 0 ? { ...result, code: 1 } : result));
      return { ...process, exit };
    },
  };
}
