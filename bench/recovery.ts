import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { benchBinary } from './bench-etcd.ts';
import { setups } from './deploy-repair.ts';
import { type Benchmark, type BenchResult, summarise, type Timing } from './harness.ts';
import { recoverByHand } from './recovery-by-hand.ts';
import { recoverByScheduler } from './recovery-by-scheduler.ts';

/* Times the way from a majority that is lost with its disks to three healthy voters that accept a write. */

export function recoveryOf(sizesMib: readonly number[]): Benchmark {
  return async (repeats, note) => {
    const binary = benchBinary();
    const results: BenchResult[] = [];
    for (const { name: mesos, home } of setups(note)) {
      for (const sizeMib of sizesMib) {
        const name = `${mesos}: recovery of ${sizeMib === 0 ? 'an empty store' : `${sizeMib} MiB`}`;
        const [ours, together, seeded]: [number[], number[], number[]] = [[], [], []];
        const report = (who: string, { seconds, steps }: Timing): number => {
          const parts = steps.map(([step, took]) => `${step} ${took.toFixed(2)}`);
          note(`  ${who.padEnd(18)}${seconds.toFixed(2).padStart(7)} s: ${parts.join(', ')}`);
          return seconds;
        };
        for (let repeat = 1; repeat <= repeats; repeat += 1) {
          note(`${name}, etcd ${binary.version.text}, repeat ${repeat} of ${repeats}`);
          const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
          const archive = join(directory, 'archive');
          try {
            ours.push(
              report('etcd-mesos', await recoverByScheduler({ binary, home, directory, archive, sizeMib })),
            );
            together.push(report('by hand', await recoverByHand(binary, archive, 3)));
            seeded.push(report('seed and learners', await recoverByHand(binary, archive, 1)));
          } finally {
            await rm(directory, { recursive: true, force: true });
          }
        }
        results.push(
          summarise(
            { name: `${name}, compared with a restore by hand`, unit: 's', aim: 1.5 },
            ours,
            together,
          ),
          summarise(
            { name: `${name}, compared with a seed and learners`, unit: 's', aim: 0.2 },
            ours,
            seeded,
          ),
        );
      }
    }
    return results;
  };
}
