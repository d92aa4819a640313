import { ANYWHERE, type Fault, type Injection } from './fault.ts';
import type { ModelEtcdClient } from './model-etcd.ts';
import type { World } from './world.ts';

/** Faults that fill up, corrupt or defragment etcd's database at random times. */
export const SPACE_FAULTS: readonly Fault[] = [
  {
    name: 'defragmentation requested',
    inject: async ({ world, random, say }) => {
      const times = random.chance(0.3) ? 2 : 1;
      for (let count = 0; count < times; count += 1) {
        const slot = random.chance(0.5) ? null : `etcd-${random.integer(0, world.size - 1)}`;
        say(
          `an operator requests that ${slot ?? 'all members'} ${slot === null ? 'are' : 'is'} defragmented`,
        );
        world.send({ kind: 'defragment', slot, by: 'operator', force: false });
        await world.run(random.between(0, 3_000));
      }
    },
  },
  {
    name: 'filled with history',
    inject: fillWithHistory,
  },
  {
    name: 'filled with live data',
    inject: async ({ world, random, say, undoAfter }) => {
      const keys = await fillWithLiveData({ world, say }, WRITES_MAX);
      await undoAfter(random.between(0, 60_000), () => {
        say('an operator deletes the large values and defragments, as status advises');
        void clear(world, keys);
      });
    },
  },
  {
    name: 'data damaged',
    losesDataOn: ANYWHERE,
    inject: async ({ world, random, host, say }) => {
      // Skip this during a membership change, when the leader could spread corruption to a majority via the new member.
      const memberId = world.record()?.intent === null ? world.damage(host) : null;
      if (memberId === null) return;
      say(`the data of ${host} is damaged`);
      if (random.chance(0.3)) world.killEtcd(host);
      void retry(world, async (client) => await client.raiseAlarm(memberId, 'CORRUPT', never()));
    },
  },
];

/** Writes this many keys of 1 MiB, or fewer if the database is full before. Returns the keys. */
export async function fillWithLiveData(
  { world, say }: Pick<Injection, 'world' | 'say'>,
  count: number,
): Promise<readonly string[]> {
  say(`a client writes up to ${count} large values`);
  const keys: string[] = [];
  const keyOf = (at: number): string => {
    const key = `bulk-${at}`;
    keys.push(key);
    return key;
  };
  await during(world, fill(world, keyOf, count));
  return keys;
}

export async function fillWithHistory({ world, say }: Pick<Injection, 'world' | 'say'>): Promise<void> {
  say('a client overwrites one large value many times');
  await during(
    world,
    fill(world, () => 'bulk-0'),
  );
}

/** Forces a pending defragmentation in a single-member cluster, where only an operator may cause downtime (S9). */
export function forceDefragmentation(world: World): void {
  const record = world.record();
  const round = record?.space?.round ?? null;
  if (record?.seats.length !== 1 || round === null || round.forced) return;
  world.send({ kind: 'defragment', slot: null, by: 'operator', force: true });
}

const VALUE = 'x'.repeat(1024 * 1024);
const WRITES_MAX = 24;
const TRIES_MAX = 600;
const RETRY_DELAY_MS = 500;
const STEP_MS = 100;

const never = (): AbortSignal => new AbortController().signal;

/** Lets virtual time pass until the work is done. */
async function during(world: World, work: Promise<void>): Promise<void> {
  let isDone = false;
  void work.then(() => {
    isDone = true;
  });
  while (!isDone) await world.run(STEP_MS);
}

/** Writes until a member has no space left and raises its alarm. Gives up after five failures. */
async function fill(world: World, keyOf: (count: number) => string, writes = WRITES_MAX): Promise<void> {
  let failures = 0;
  for (let count = 0; count < writes && failures < 5; ) {
    const code = await attempt(world, async (client) => await client.put(keyOf(count), VALUE, never()));
    if (code === 'no-space') return;
    if (code === 'done') count += 1;
    else {
      failures += 1;
      await world.clock.sleep(RETRY_DELAY_MS);
    }
  }
}

/** Deletes the keys and defragments. Retries, because other faults may have cost the cluster its quorum. */
async function clear(world: World, keys: readonly string[]): Promise<void> {
  for (const key of keys) await retry(world, async (client) => await client.delete(key, never()));
  world.send({ kind: 'defragment', slot: null, by: 'operator', force: world.record()?.seats.length === 1 });
}

async function retry(world: World, work: (client: ModelEtcdClient) => Promise<void>): Promise<void> {
  for (let tries = 0; tries < TRIES_MAX && !world.ended; tries += 1) {
    const code = await attempt(world, work);
    if (code === 'done') return;
    await world.clock.sleep(RETRY_DELAY_MS);
  }
}

/** Returns `done` or the error code. */
async function attempt(world: World, work: (client: ModelEtcdClient) => Promise<void>): Promise<string> {
  const client = world.client();
  if (client === null) return 'no-member';
  try {
    await work(client);
    return 'done';
  } catch (error) {
    return (error as { code?: string }).code ?? 'failed';
  } finally {
    client.close();
  }
}
