import { createSecureContext } from 'node:tls';
import { clientUrlOf } from '../src/protocol/launch.ts';
import { startTrial, type Trial } from '../test/production/trial.ts';
import {
  restartUnderWatchers,
  startWatchers,
  WATCHERS,
  type Watchers,
} from '../test/proxy/cluster/watchers.ts';
import { issueCertificate } from '../test/tls/issued-files.ts';
import { type Benchmark, summarise } from './harness.ts';

/* Measures how long a follower's watchers are away when it is restarted. The baseline's watchers use no proxy. */

export const watchers: Benchmark = async (repeats, note) => {
  const trial = await startTrial('watchers', 3);
  const [ours, direct]: [number[], number[]] = [[], []];
  try {
    trial.start();
    const { record } = await trial.settled('three members');
    const urls = record.seats.map(clientUrlOf);
    const secureContext = createSecureContext((await issueCertificate(trial, 'watcher', [])).identity);
    const proxy = await trial.startProxy();
    for (let repeat = 0; repeat < repeats; repeat += 1) {
      await proxy.awaitServing(urls);
      ours.push(await measure(trial, startWatchers([proxy.url], WATCHERS)));
      direct.push(await measure(trial, startWatchers(urls, WATCHERS, { secureContext })));
    }
    note(`connections that the proxy has ended: ${JSON.stringify((await proxy.status()).connections.ended)}`);
  } finally {
    await trial.end(false);
  }
  return [
    summarise(
      { name: `a restart under ${WATCHERS} watchers, until all are back`, unit: 's', aim: 1.5 },
      ours,
      direct,
    ),
  ];
};

async function measure(trial: Trial, clients: Watchers): Promise<number> {
  try {
    await clients.awaitAll();
    const { seats } = (await trial.settled('three members')).record;
    const follower = (await trial.scheduler().view()).members.find(({ leader }) => !leader);
    const seat = seats.find(({ id }) => id === follower?.seat);
    if (seat === undefined) throw new Error('the cluster has no follower');
    await restartUnderWatchers(trial, seat, clients);
    return clients.backAfterSeconds();
  } finally {
    await clients.close();
  }
}
