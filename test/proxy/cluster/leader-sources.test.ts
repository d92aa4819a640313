import { expect, test } from 'vitest';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import { LAST_RELEASE, releasedProgram } from '../../compatibility/released-program.ts';
import { releaseOf } from '../../operations/releases.ts';
import { startDnsServer } from '../../production/dns-server.ts';
import { scenarioEtcd } from '../../real-etcd/binaries.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { freePorts } from '../../wait.ts';
import { startProxy } from '../proxy-process.ts';
import { DROPPED_WRITE_MS } from './go-clients.ts';
import { startLoad } from './load.ts';
import { startMesosNames } from './mesos-names.ts';

test.for(['current', 'released'])(
  'with %s supervisors and no scheduler, every kind of proxy notices a frozen leader',
  async (supervisors, context) => {
    const etcd = `--etcd-binary=${(supervisors === 'current' ? scenarioEtcd() : releaseOf(context, 6)).path}`;
    // Without a scheduler, a new proxy would get no certificate.
    const trial = await startRecoveryTrial(context, { isOpen: true });
    if (supervisors === 'current') trial.start(etcd);
    else trial.startBuilt(await releasedProgram(context, LAST_RELEASE), '--artifact=serve', etcd);
    const { seats } = (await trial.settled('three members')).record;
    const [leader] = await trial.members();
    await trial.scheduler().kill();
    const names = await startMesosNames(context, trial.mesos);
    await names.refresh();
    const [port = 0] = await freePorts(1);
    const records = () => ({
      a: new Map([['members.example', ['127.0.0.1']]]),
      srv: new Map([
        [
          '_etcd-client._tcp.example',
          seats.map(({ ports }) => ({ target: 'members.example', port: ports.client })),
        ],
      ]),
    });
    context.onTestFinished((await startDnsServer({ address: '127.0.0.1', port, records })).close);
    const loads = await Promise.all(
      [
        [
          `--master=${trial.mesos.masterAddress}`,
          '--discovery-srv=nothing',
          `--dns-servers=${names.address}`,
        ],
        ['--discovery-srv=etcd.mesos', `--dns-servers=${names.address}`],
        ['--discovery-srv=example', `--dns-servers=127.0.0.1:${port}`],
      ].map(async (args) => {
        const proxy = await startProxy(context, args);
        await proxy.awaitServing(seats.map(clientUrlOf));
        return startLoad(context, proxy.url, 3, 20);
      }),
    );
    for (const load of loads) await load.awaitWrites();
    trial.hosts.freeze(leader);
    const frozenAtMs = performance.now();
    const pausesMs = await Promise.all(
      loads.map(async (load) => {
        await load.awaitWrites(2);
        return Math.round(performance.now() - frozenAtMs);
      }),
    ).finally(() => trial.hosts.thaw(leader));
    console.log(`pauses in ms: ${pausesMs.join(', ')}`);
    expect(Math.max(...pausesMs)).toBeLessThan(DROPPED_WRITE_MS);
  },
);
