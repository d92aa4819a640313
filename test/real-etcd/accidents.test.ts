import type { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import * as z from 'zod';
import { runCli } from '../cli/run-cli.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { clock, runUntilStopped } from '../wait.ts';
import { scenarioEtcd } from './binaries.ts';
import { startUndoWorld, type UndoWorld } from './undo-world.ts';

/* Random accidents among plain keys, leases and locks. The oracle is what etcd showed before each deletion. */

const SEEDS = Array.from({ length: 6 }, (_, at) => SEED + at);
/** The victims are at least this old, and so several times older than any lock or job. */
const BUSY_MS = 8_000;

const rowsSchema = z.array(z.object({ routine: z.boolean().optional(), command: z.string().nullish() }));

test(`SEED=${SEED}: the proposed undo gives each deleted key its last value, and revives no lock`, async () => {
  const world = await startUndoWorld(scenarioEtcd());
  await Promise.all(
    SEEDS.map((seed) => runAccident(world, `/app-${seed}/`, createChance(seed).stream('accident'))),
  );
});

async function runAccident(world: UndoWorld, prefix: string, random: RandomStream): Promise<void> {
  const { etcd3 } = world;
  const { ID: lease } = await etcd3.leaseClient.leaseGrant({ TTL: 3600 });
  const victims = ['a', 'b', 'c', 'd'].map((name) => `${prefix}${name}`);
  for (const key of victims) await etcd3.put(key).value('first');
  const from = await world.archived();

  const expected = new Map<string, string | null>();
  const stopWork = runUntilStopped((signal) => work(etcd3, prefix, lease, signal));
  try {
    victims.push(`${prefix}recent`);
    for (const key of victims) await etcd3.put(key).value('second');
    await clock.sleep(BUSY_MS);

    const isRange = random.chance(0.3);
    for (const key of random.shuffle(victims)) {
      if (random.chance(0.5)) await etcd3.put(key).value('third');
      expected.set(key, await etcd3.get(key).string());
      if (!isRange) await etcd3.delete().key(key);
      await clock.sleep(random.between(0, 400));
    }
    if (isRange) await etcd3.delete().prefix(prefix);
  } finally {
    await stopWork();
  }

  await world.archived();
  const args = [
    '--summary',
    '--json',
    '--prefix',
    prefix,
    '--from',
    String(from),
    '--archive',
    world.archive,
  ];
  const { stdout } = await runCli(['backup', 'log', ...args]);
  const commands = rowsSchema
    .parse(JSON.parse(stdout))
    .flatMap(({ routine, command }) => (routine ? [] : (command ?? [])));
  for (const command of commands) {
    const [, selected = '', to = '', until] =
      /--prefix (\S+) --to (\d+) --until (\d+) --before-deletion/.exec(command) ?? [];
    await world.undo(selected, { to, until, beforeDeletion: true });
  }

  const now = new Map((await world.keys(prefix)).map(({ key, value }) => [key.toString(), value.toString()]));
  // A job that was deleted with the whole prefix is data. A lock that its holder has released since must stay away.
  for (const key of now.keys()) if (key.includes('job-')) now.delete(key);
  expect(now, stdout).toEqual(expected);
}

/** Takes and releases a lock with a lease, and under it creates and deletes a job without one. */
async function work(etcd3: Etcd3, prefix: string, lease: string, signal: AbortSignal): Promise<void> {
  for (let count = 0; !signal.aborted; count += 1) {
    await etcd3.put(`${prefix}lock`).value('').lease(lease);
    await etcd3.put(`${prefix}job-${count}`).value('');
    await clock.sleep(100, signal);
    await etcd3.delete().key(`${prefix}job-${count}`);
    await etcd3.delete().key(`${prefix}lock`);
  }
}
