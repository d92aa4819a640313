import { buildGoClients, startGoClients } from '../test/proxy/cluster/go-clients.ts';
import { isReadyToMove } from '../test/recovery/old-etcd.ts';
import { until } from '../test/wait.ts';
import { type Build, inTurn } from './builds.ts';
import { Figures } from './figures.ts';
import {
  type Benchmark,
  type Comparison,
  describeSteps,
  type Note,
  type Timing,
  timed,
  timingOf,
} from './harness.ts';
import { FOR_2_GIB, withOurClusters } from './our-cluster.ts';
import { type PlainCluster, withPlainCluster } from './plain-cluster.ts';
import { cachedStore } from './stores.ts';
import { flushDisk } from './timed-cluster.ts';

/* Measures the longest time without an acknowledged write in a move from a running etcd. */

const STEP_MS_MAX = 300_000;
const SHAPE = { ...FOR_2_GIB, members: 3, spareAgents: 0 };

export function moveInOf(builds: readonly Build[], sizesMib: readonly number[]): Benchmark {
  return async (repeats, note) => {
    const clients = await buildGoClients();
    const figures = new Figures(note);
    for (const sizeMib of sizesMib) {
      const name = `move of ${sizeMib} MiB`;
      const pauseRow: Comparison = { name: `${name}, compared with etcdutl`, unit: 's', aim: 1.5 };
      const errorRow: Comparison = {
        name: `${name}, error of the rehearsal`,
        unit: '%',
        aim: 33,
        judged: 'value',
      };
      const snapshot = await cachedStore({ sizeMib }, note);
      await withPlainCluster(SHAPE, async (old) => {
        await old.restore(snapshot);
        await old.start();
        for (let repeat = 0; repeat < repeats; repeat += 1) {
          for (const build of inTurn(builds, repeat)) {
            const { pauseMs, predictedMs } = await moveByScheduler(old, build, { name, clients }, note);
            note(`${build.name}: the rehearsal predicted ${(predictedMs / 1000).toFixed(2)} s`);
            figures.add(pauseRow, build.name, pauseMs / 1000);
            figures.add(errorRow, build.name, (100 * Math.abs(predictedMs - pauseMs)) / pauseMs);
            // Without its fence, the old cluster can be moved again.
            await old.etcdctl('alarm', 'disarm');
          }
          const byHand = await moveByHand(old);
          note(describeSteps('by hand', byHand));
          figures.add(pauseRow, 'baseline', byHand.seconds);
        }
      });
    }
    return figures.results();
  };
}

async function moveByHand(old: PlainCluster): Promise<Timing> {
  await flushDisk();
  return await withPlainCluster(SHAPE, async (cluster) =>
    timingOf([
      await timed('snapshot save', () => old.saveSnapshot()),
      await timed('snapshot restore', () => cluster.restore(old.saved)),
      await timed('start', () => cluster.start()),
    ]),
  );
}

async function moveByScheduler(
  old: PlainCluster,
  build: Build,
  { name, clients }: { readonly name: string; readonly clients: string },
  note: Note,
): Promise<{ readonly pauseMs: number; readonly predictedMs: number }> {
  const options = [
    `--move-from=${old.urls.join()}`,
    `--move-from-ca-file=${old.client.caFile}`,
    `--move-from-certificate-file=${old.client.identityFile}`,
  ];
  return await withOurClusters([build], { ...SHAPE, options }, note, async ([cluster]) => {
    const proxy = await cluster.proxy(...options);
    await cluster.awaitView('the new members and the proxy', isReadyToMove);
    const writer = startGoClients(clients, 1, [
      `-endpoints=${proxy.url}`,
      '-name=move/',
      '-watch',
      // A watch that replays the whole store stalls the member that it reaches.
      '-from=0',
      '-rest=20ms',
      '-timeout=5m',
    ]);
    try {
      await writer.awaitWrites();
      await cluster.command('move-in', 'rehearse');
      const { move } = await cluster.awaitView('the new members', isReadyToMove);
      await flushDisk();
      const pauseMs = await cluster.program.profile(name, async () => {
        const fromMs = Date.now();
        const report = await cluster.command('move-in', 'cut-over', '--yes', '--max-pause=4m');
        note(report.replace(/^.*(?=steps \()/s, ''));
        // The writer gives up its lease in a long pause, which `awaitWrites` takes for a failure.
        const doneMs = Date.now();
        await until('a write', STEP_MS_MAX, () => writer.haveWrittenSince(doneMs));
        return writer.longestPauseMs(fromMs, Date.now());
      });
      const failed = writer.writes.find(({ error }) => error !== undefined);
      if (failed !== undefined) throw new Error(`a write has failed: ${failed.error}`);
      return { pauseMs, predictedMs: move?.rehearsal?.pauseMs ?? Number.NaN };
    } finally {
      await writer.close();
    }
  });
}
