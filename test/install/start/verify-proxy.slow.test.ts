import { existsSync, writeFileSync } from 'node:fs';
import { createServer, type Http2Server } from 'node:http2';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { roleOptionsOf } from '../../../src/cli/proxy/proxy-flags.ts';
import { awaitRead } from '../../../src/install/start/verify-proxy.ts';
import { createWaiter } from '../../../src/install/start/waiting.ts';
import { startFakeMember, startFakeScheduler, supervisorStatus } from '../../proxy/fake-member.ts';
import { STEP_MS_MAX, startProxy, temporaryDirectory } from '../../proxy/proxy-process.ts';
import { viewOf } from '../../proxy/samples.ts';
import { writeScript } from '../../runtime/artifact/fake-parts.ts';
import { clock, until } from '../../wait.ts';

/** It only asks the test to stop or start the proxy, and waits for that. */
const SYSTEMCTL = `
cd "$(dirname "$0")"
case "$*" in
  *MainPID*) cat pid ;;
  *SubState*) echo running ;;
  *) touch "$1"; until [ -e "$1.done" ]; do sleep 0.1; done ;;
esac`;

/** Answers each gRPC call with an empty response header. */
function createEtcd(): Http2Server {
  return createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'application/grpc' });
    response.addTrailers({ 'grpc-status': '0' });
    response.end(Buffer.of(0, 0, 0, 0, 2, 0x0a, 0));
  });
}

test.for([
  ['waits for a later epoch than the restored cluster has', 'ours'],
  ['keeps to a cluster that was installed anew', 'new'],
] as const)('start resets a proxy that %s', async ([, cluster], context) => {
  const home = temporaryDirectory(context);
  await writeScript(join(home, 'systemctl'), SYSTEMCTL);
  vi.stubEnv('PATH', `${home}:${process.env['PATH']}`);
  context.onTestFinished(() => void vi.unstubAllEnvs());

  const lost = await startFakeMember(context, 'a', createEtcd());
  const restored = await startFakeMember(context, 'b', createEtcd());
  lost.status = supervisorStatus('a', 2);
  restored.status = { ...restored.status, cluster };
  const scheduler = await startFakeScheduler(context, viewOf([lost.address], { epoch: 2 }));
  const launch = async () => {
    const proxy = await startProxy(context, ['--scheduler', scheduler.url, '--data-dir', home]);
    writeFileSync(join(home, 'pid'), String(proxy.pid));
    return proxy;
  };
  const carryOut = async <T>(verb: string, work: () => Promise<T>): Promise<T> => {
    await until(`systemctl ${verb}`, STEP_MS_MAX, () => existsSync(join(home, verb)));
    const result = await work();
    writeFileSync(join(home, `${verb}.done`), '');
    return result;
  };

  const first = await launch();
  await first.awaitServing([lost.address.client]);
  lost.status = supervisorStatus('stranger', 2);
  scheduler.view = viewOf([restored.address], { cluster, epoch: 1 });
  await first.awaitServing([]);

  const flags = { scheduler: [scheduler.url], dataDir: home, maxConnections: 1, logLevel: 'info' } as const;
  const reading = awaitRead('etcd-proxy-etcd', roleOptionsOf(flags, {}), false, createWaiter(clock));
  await carryOut('stop', () => first.end('SIGTERM'));
  const second = await carryOut('start', launch);

  expect(await reading).toEqual({ absence: null });
  await second.awaitServing([restored.address.client]);
});
