import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buildGoClients } from '../../test/proxy/cluster/go-clients.ts';
import { clock } from '../../test/wait.ts';
import type { Comparison, Note } from '../harness.ts';
import { recordedPuts } from '../recording.ts';
import { stop } from '../scheduler-process.ts';
import { cachedStore, keysOf, type StoreShape } from '../stores.ts';
import type { Containers } from './containers.ts';

/** Lets the connections open and the just-in-time compilers finish. */
export const WARM_UP_MS = 5_000;

export const FAILED: Comparison = { name: 'failed', unit: 'requests', aim: 0, judged: 'value' };

export interface SizeOptions extends StoreShape {
  readonly writesPerSecond: number;
}

/** What the clients saw. The times are those of writes. */
export interface Period {
  readonly failures: Readonly<Record<string, number>>;
  readonly writes: number;
  readonly p99Ms: number;
  readonly slowestMs: number;
}

export interface Load {
  endPeriod(): Promise<Period>;
  /** Returns how many requests have failed since the warm-up. */
  stop(): Promise<number>;
}

export interface Data {
  /** Every cluster starts from this file, which is far quicker than writing its keys. */
  readonly snapshot: string;
  startLoad(containers: Containers, url: string, ...flags: readonly string[]): Promise<Load>;
}

/** Unless `values` is given, each is about as large as a pod, so that a list of 500 has 2 MB. */
export async function withData<T>(
  { sizeMib, writesPerSecond, values = 'large' }: SizeOptions,
  note: Note,
  use: (data: Data) => Promise<T>,
): Promise<T> {
  const program = await buildGoClients(join(import.meta.dirname, 'load.go'));
  const snapshot = await cachedStore({ sizeMib, values }, note);
  const keys = keysOf({ sizeMib, values });
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  const puts = join(directory, 'puts.json');
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
  try {
    await writeFile(
      puts,
      JSON.stringify(recordedPuts().map(({ key, value }) => ({ key: base64(key), value: base64(value) }))),
    );
    const common = [`-puts=${puts}`, `-keys=${keys}`, `-rate=${writesPerSecond}`];
    return await use({
      snapshot,
      startLoad: (containers, url, ...flags) =>
        startLoad(program, containers, [...common, `-endpoint=${url}`, ...flags]),
    });
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function startLoad(program: string, containers: Containers, flags: readonly string[]): Promise<Load> {
  const child = spawn(program, flags, { stdio: ['pipe', 'pipe', 'inherit'] });
  containers.enter('load', child.pid ?? Number.NaN);
  let failed = 0;
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const endPeriod = async (): Promise<Period> => {
    child.stdin.write('\n');
    const line = await lines.next();
    if (line.done === true) throw new Error('the load has ended');
    const period = JSON.parse(line.value) as Period;
    for (const count of Object.values(period.failures)) failed += count;
    return period;
  };
  await clock.sleep(WARM_UP_MS);
  await endPeriod();
  failed = 0;
  return {
    endPeriod,
    stop: async () => {
      await endPeriod();
      await stop(child);
      return failed;
    },
  };
}
