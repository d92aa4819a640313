import { clientUrlOf } from '../src/protocol/launch.ts';
import { never } from '../test/backup/sample-log.ts';
import { createCleanups } from '../test/cleanups.ts';
import { startTrial } from '../test/production/trial.ts';
import { startProxy } from '../test/proxy/proxy-process.ts';
import { createKvClient, rangeMethod } from '../test/real-etcd/kv-client.ts';
import { clock } from '../test/wait.ts';
import { benchBinary } from './bench-etcd.ts';
import { type Build, inTurn } from './builds.ts';
import { Figures } from './figures.ts';
import { startGateway } from './gateway.ts';
import type { Benchmark, Comparison } from './harness.ts';
import { profiledProgram } from './profiles/profiled-program.ts';
import { callOf, measure } from './proxy-load.ts';
import { stop } from './scheduler-process.ts';

/* The highest rate of large lists through the proxy and through `etcd gateway`. Neither does TLS, as the gateway cannot. */

/** A page of kube-apiserver's list of pods. */
const KEYS = 500;
const VALUE = 'x'.repeat(3900);
const LIST = callOf(rangeMethod, { from: 'pods/', to: 'pods0', countMax: KEYS });
const CONNECTIONS = 48;
const WARM_UP_MS = 1_000;
const RUN_MS = 5_000;
const ROW: Comparison = { name: 'lists of 2 MB, against etcd gateway', unit: 'lists/s', aim: 0.9 };

export const proxyListsOf =
  (builds: readonly Build[]): Benchmark =>
  async (repeats, note) => {
    const figures = new Figures(note);
    const agent = { hostname: 'agent-1', cpus: 2, memMb: 4096, diskMb: 4096 };
    const trial = await startTrial('proxy-lists', [agent], { isOpen: true });
    const cleanups = createCleanups();
    cleanups.onTestFinished(() => trial.end(false));
    try {
      trial.start('--cluster-size=1', '--mem', '3072', `--etcd-binary=${benchBinary().path}`);
      const urls = (await trial.settled('the member')).record.seats.map(clientUrlOf);
      await fill(urls[0] ?? '');
      // Each turn starts its own forwarder, because an idle proxy would take CPU time from the others.
      for (let repeat = 0; repeat < repeats; repeat += 1) {
        for (const build of inTurn(builds, repeat)) {
          const program = profiledProgram(build, note);
          const proxy = await startProxy(cleanups, [`--scheduler=${trial.apiUrl}`], {}, [], program.entry);
          await proxy.awaitServing(urls);
          await rateAt(proxy.url, WARM_UP_MS);
          figures.add(ROW, build.name, await program.profile('proxy lists', () => rateAt(proxy.url, RUN_MS)));
          await proxy.end('SIGKILL');
        }
        const gateway = await startGateway(urls);
        await rateAt(gateway.url, WARM_UP_MS);
        figures.add(ROW, 'baseline', await rateAt(gateway.url, RUN_MS));
        await stop(gateway.child);
      }
    } finally {
      await cleanups.run(false);
    }
    return figures.results();
  };

async function rateAt(url: string, durationMs: number): Promise<number> {
  return (await measure(url, CONNECTIONS, LIST, durationMs)).perSecond;
}

async function fill(url: string): Promise<void> {
  const client = createKvClient({ url }, clock);
  const puts = Array.from({ length: KEYS }, (_, index) => client.put(`pods/${index}`, VALUE, never));
  await Promise.all(puts).finally(client.close);
}
