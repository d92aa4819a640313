import { mkdtemp, rm } from 'node:fs/promises';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, type TestContext, test } from 'vitest';
import { etcdArguments } from '../../src/etcd/arguments.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { isDataEmpty } from '../../src/member/received-data.ts';
import { holdsLog } from '../../src/member/volume-files.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import { clock, freePorts, until } from '../wait.ts';
import { type EtcdBinary, etcdBinaries } from './binaries.ts';
import { createKvClient } from './kv-client.ts';

/* What tells a learner that is cut off from one that is slow (rule H14). */

const STEP_MS_MAX = 60_000;
/** etcd keeps 5000 entries before its last snapshot. A new member that needs an older one gets a snapshot. */
const WRITES = 5_200;
const WRITERS = 100;
const VALUE = 'v'.repeat(200);
/** Far less than the database, and several times the 32 KiB that etcd collects before it writes to the file. */
const TRICKLE_BYTES = 256 * 1024;

const soon = (): AbortSignal => AbortSignal.timeout(10_000);
const urlOf = (port: number): string => `http://127.0.0.1:${port}`;

interface Member {
  readonly name: string;
  readonly peerUrl: string;
  readonly listenPort: number;
  readonly clientUrl: string;
}

async function start(
  context: TestContext,
  binary: EtcdBinary,
  members: readonly [Member, ...Member[]],
): Promise<{ isEmpty(): Promise<boolean>; hasLog(): Promise<boolean>; readonly lines: readonly string[] }> {
  const [{ name, peerUrl, listenPort, clientUrl }] = members;
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-received-'));
  const lines: string[] = [];
  const args = etcdArguments({
    version: binary.version,
    name,
    dataDirectory: directory,
    logDirectory: null,
    listenPeerUrls: [urlOf(listenPort)],
    listenClientUrls: [clientUrl],
    peerUrl,
    clientUrl,
    state: members.length === 1 ? 'new' : 'existing',
    token: 'received',
    initialCluster: members,
    options: { heartbeatIntervalMs: 50, electionTimeoutMs: 500, quotaBytes: 2 ** 28, snapshotCount: 100 },
  });
  const onLine = (line: string): void => void lines.push(line);
  const etcd = await createProcesses().start({ command: binary.path, args, cwd: directory, env: {}, onLine });
  context.onTestFinished(async () => {
    etcd.signal('SIGKILL');
    await etcd.exit;
    await rm(directory, { recursive: true });
  });

  const log = join(directory, 'member', 'wal');
  return { isEmpty: () => isDataEmpty(directory, log), hasLog: () => holdsLog(log), lines };
}

/** Passes only the first bytes of each connection. */
function startTrickle(context: TestContext, port: number, targetPort: number): void {
  const sockets: Socket[] = [];
  const server = createServer((caller) => {
    const target = connect(targetPort, '127.0.0.1');
    sockets.push(caller, target);
    for (const socket of [caller, target]) socket.on('error', () => undefined);

    target.pipe(caller);
    caller.on('data', (chunk: Buffer) => {
      target.write(chunk.subarray(0, Math.max(0, TRICKLE_BYTES - target.bytesWritten)));
    });
  });
  server.listen(port, '127.0.0.1');
  context.onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
}

describe.each(etcdBinaries())('etcd $version.text', (binary) => {
  test('a learner is empty while its peer port is closed, and not once a snapshot begins to arrive', async (context) => {
    const [peer = 0, client = 0, closed = 0, listenPort = 0, learnerClient = 0] = await freePorts(5);
    const first = { name: 'first', peerUrl: urlOf(peer), listenPort: peer, clientUrl: urlOf(client) };
    const leader = await start(context, binary, [first]);
    const cluster = createEtcdClient({ url: first.clientUrl }, clock);
    const keys = createKvClient({ url: first.clientUrl }, clock);
    context.onTestFinished(() => cluster.close());
    context.onTestFinished(() => keys.close());
    await until('a leader', STEP_MS_MAX, () => keys.put('key', 'value', soon()));
    expect(await leader.isEmpty(), 'with log entries, but no snapshot').toBe(false);

    for (let written = 0; written < WRITES; written += WRITERS)
      await Promise.all(Array.from({ length: WRITERS }, () => keys.put('key', VALUE, soon())));
    await until('the addition', STEP_MS_MAX, () => cluster.memberAddLearner(urlOf(closed), soon()));
    const second = { name: 'second', peerUrl: urlOf(closed), listenPort, clientUrl: urlOf(learnerClient) };
    const learner = await start(context, binary, [second, first]);
    await until('the learner has heard of its leader', STEP_MS_MAX, () =>
      learner.lines.some((line) => line.includes('elected leader')),
    );
    expect(await learner.hasLog()).toBe(true);
    expect(await learner.isEmpty()).toBe(true);

    startTrickle(context, closed, listenPort);
    await until('a part of the snapshot', STEP_MS_MAX, async () => !(await learner.isEmpty()));
    expect(learner.lines.filter((line) => line.includes('applying snapshot'))).toEqual([]);
  });
});
