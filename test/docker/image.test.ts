import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { VERSION } from '../../src/base/build.ts';
import { IMAGE_LAYOUT } from '../../src/protocol/image-layout.ts';
import { until } from '../wait.ts';
import { docker, REPOSITORY } from './docker-command.ts';
import { IMAGE, prepareImage } from './image.ts';

const { missing } = await prepareImage();
if (missing !== null) console.log(`skipped: ${missing}`);

const START_MS_MAX = 5 * 60_000;
/** Options for a container without privileges, a network, a shell or a writable root file system. */
const LOCKED_DOWN = [
  ...['--network=none', '--cap-drop=ALL', '--security-opt=no-new-privileges', '--read-only'],
  ...['--volume=/dev/null:/bin/sh', `--volume=${IMAGE_LAYOUT.workDirectory}`],
];
/** A scheduler that skips packing and waits for a master. */
const WAITING = [
  'scheduler',
  '--master=http://127.0.0.1:5050',
  '--framework-name=etcd',
  '--artifact=checkout',
];

async function runProgram(program: string, ...args: readonly string[]): Promise<string> {
  return await docker(['run', '--rm', ...LOCKED_DOWN, `--entrypoint=${program}`, IMAGE, ...args]);
}

/** Starts a container that is removed after the test. Returns its name. */
async function start(options: readonly string[], args: readonly string[]): Promise<string> {
  const name = `etcd-mesos-test-${randomUUID()}`;
  onTestFinished(async () => void (await docker(['rm', '--force', '--volumes', name])));
  await docker(['run', '--detach', `--name=${name}`, ...options, IMAGE, ...args]);
  return name;
}

async function inspect(name: string, field: string): Promise<unknown> {
  return JSON.parse(await docker(['inspect', `--format={{json ${field}}}`, name]));
}

/** Waits until Docker reports the status and the health check has printed the reason. */
async function untilHealth(container: string, status: string, reason: RegExp): Promise<void> {
  await until(`the container is ${status}`, START_MS_MAX, async () => {
    const health = (await inspect(container, '.State.Health')) as {
      Status: string;
      Log: { Output: string }[];
    };
    expect(health.Log.at(-1)?.Output).toMatch(reason);
    return health.Status === status;
  });
}

describe.skipIf(missing !== null)('the image', () => {
  it('starts the scheduler as nobody, creates no volume, and is labelled with this version', async () => {
    expect(await inspect(IMAGE, '.Config')).toMatchObject({
      Entrypoint: [IMAGE_LAYOUT.node, IMAGE_LAYOUT.entry],
      Cmd: ['scheduler'],
      User: '65534:65534',
      WorkingDir: IMAGE_LAYOUT.workDirectory,
      Labels: { 'org.opencontainers.image.version': VERSION },
    });
    expect(await inspect(IMAGE, '(index .Config "Volumes")')).toBeNull();
  });

  it('has etcd-mesos and the pinned etcd programs in PATH', async () => {
    const goMod = await readFile(path.join(REPOSITORY, 'docker/etcd/go.mod'), 'utf8');
    const pinned = /server\/v3 v(\S+)/.exec(goMod)?.[1];
    expect(await runProgram('etcd-mesos', '--version')).toContain(`etcd-mesos ${VERSION}`);
    expect(await runProgram(IMAGE_LAYOUT.etcdBinary, '--version')).toContain(`etcd Version: ${pinned}\n`);
    for (const tool of ['etcdctl', 'etcdutl']) {
      expect(await runProgram(tool, 'version')).toContain(`${tool} version: ${pinned}\n`);
    }
  });

  it('has a static etcd, which also runs on agents with another C library', async () => {
    await expect(runProgram('ldd', IMAGE_LAYOUT.etcdBinary)).rejects.toThrow('not a dynamic executable');
  });

  it('adds no second Node.js to its base', async () => {
    const large = await runProgram('find', '/opt', '-size', '+5M', '-printf', '%f\n');
    expect(large.split('\n').toSorted()).toEqual(['etcd', 'etcdctl', 'etcdutl']);
  });

  it.for([
    ['licenses/etcd-mesos/LICENSE', 'Apache License'],
    ['licenses/go.etcd.io/etcd/server/v3/LICENSE', 'Apache License'],
    ['licenses/go/LICENSE', 'The Go Authors'],
    ['lib/packages.LEGAL.txt', '== commander'],
    ['lib/bom.cdx.json', 'pkg:npm/commander@'],
    ['bom/etcd.cdx.json', 'pkg:golang/go.etcd.io/bbolt@'],
    ['monitoring/alerts.yml', 'EtcdMesosNoQuorum'],
  ] as const)('contains %s', async ([file, text]) => {
    expect(await runProgram('cat', `/opt/etcd-mesos/${file}`)).toContain(text);
  });

  it('runs a scheduler as a user without a name, locks its state, and stops on SIGTERM as PID 1', async () => {
    const container = await start([...LOCKED_DOWN, '--user=4711:4711'], WAITING);
    await until('the scheduler tries the master', START_MS_MAX, async () =>
      (await docker(['logs', container])).includes('ECONNREFUSED'),
    );
    const second = ['run', '--rm', '--network=none', '--user=4711:4711', `--volumes-from=${container}`];
    await expect(docker([...second, IMAGE, ...WAITING])).rejects.toThrow('Stop that process');
    await docker(['stop', container]);
    expect(await inspect(container, '.State.ExitCode')).toBe(0);
  });

  it('packs and serves a tarball from which a member runs', async () => {
    const trial = ['local', 'up', '--size=1', '--agents=1', '--', '--artifact=serve'];
    const container = await start(['--network=none', '--no-healthcheck'], trial);
    await until('the member is healthy', START_MS_MAX, async () =>
      (await docker(['logs', container])).includes('1 healthy members'),
    );
    expect(await docker(['top', container])).toContain(' ./etcd-mesos/bin/etcd ');
  });
});

describe.skipIf(missing !== null)('the health check of the image', () => {
  const OFTEN = [...LOCKED_DOWN, '--health-interval=1s', '--health-retries=1'];

  it.for([
    ['flags', [], ['--listen=127.0.0.2', '--port=10080'], /127\.0\.0\.2:10080\/v1\/liveness/],
    ['the environment, behind an init process', ['--init', '--env=PORT0=31000'], [], /:31000\/v1\/liveness/],
    ['the kernel', ['--env=ETCD_MESOS_PORT=0'], [], /:\d+\/v1\/liveness/],
  ] as const)('finds a port that is chosen by %s', async ([, options, args, reason]) => {
    await untilHealth(await start([...OFTEN, ...options], [...WAITING, ...args]), 'healthy', reason);
  });

  it('fails if the scheduler hangs', async () => {
    const container = await start(OFTEN, WAITING);
    await untilHealth(container, 'healthy', /answered 200/);
    await docker(['kill', '--signal=STOP', container]);
    await untilHealth(container, 'unhealthy', /did not answer/);
  });

  it('passes in a container that runs no scheduler', async () => {
    const container = await start([...OFTEN, '--entrypoint=sleep'], ['infinity']);
    await untilHealth(container, 'healthy', /runs no scheduler/);
  });
});
