import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { etcd3For } from '../../src/runtime/drills/etcd3-client.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { freePorts, until } from '../wait.ts';
import { docker, dockerSucceeds } from './docker-command.ts';
import { IMAGE, prepareImage } from './image.ts';

const missing =
  (await prepareImage()).missing ??
  ((await dockerSucceeds(['compose', 'version'])) ? null : '`docker compose` is not installed');
if (missing !== null) console.log(`skipped: ${missing}`);

const WAIT_MS_MAX = 120_000;
const KEYS = 'trial/keys';
const [clientPort, apiPort] = await freePorts(2);
const environment = {
  COMPOSE_PROJECT_NAME: `etcd-mesos-test-${randomUUID()}`,
  TRIAL_IMAGE: IMAGE,
  TRIAL_CLIENT_PORT: String(clientPort),
  TRIAL_API_PORT: String(apiPort),
};
const compose = (...args: readonly string[]): Promise<string> =>
  docker(['compose', ...args], { environment });
const exec = (...command: readonly string[]): Promise<string> => compose('exec', '-T', 'trial', ...command);

/** Waits for three healthy voters and returns their IDs. */
async function healthyMembers(): Promise<readonly (string | null)[]> {
  const api = createSchedulerClient(`http://127.0.0.1:${apiPort}`);
  return await until('three members are healthy', WAIT_MS_MAX, async () => {
    const { health, members } = await api.view();
    return health.healthyVoters === 3 && members.map(({ memberId }) => memberId);
  });
}

async function readFromHost(key: string): Promise<string | null> {
  const read = async (file: string): Promise<Buffer> => Buffer.from(await exec('cat', `${KEYS}/${file}`));
  const tls = { ca: await read('ca.pem'), cert: await read('trial.crt'), key: await read('trial.key') };
  const client = etcd3For({ url: `https://127.0.0.1:${clientPort}`, tls, user: null });
  return await client
    .get(key)
    .string()
    .finally(() => client.close());
}

describe.skipIf(missing !== null)('docker compose up', () => {
  beforeAll(async () => {
    await compose('up', '--wait', '--no-build');
    const files = [`--cacert=${KEYS}/ca.pem`, `--cert=${KEYS}/trial.crt`, `--key=${KEYS}/trial.key`];
    await exec('etcdctl', ...files, 'put', 'greeting', 'hello');
  });
  afterAll(async () => {
    await compose('down', '--volumes');
  });

  it('starts three members that answer on the host', async () => {
    expect(await healthyMembers()).toHaveLength(3);
    expect(await readFromHost('greeting')).toBe('hello');
    expect(await compose('logs')).toContain('  etcd-mesos status\n');
  });

  it('publishes its ports on loopback only, and keeps Mesos inside the container', async () => {
    expect(await compose('port', 'trial', '2379')).toBe(`127.0.0.1:${clientPort}`);
    expect(await compose('port', 'trial', '23400')).toBe(`127.0.0.1:${apiPort}`);
    const sockets = await exec('sh', '-c', 'cat /proc/net/tcp*');
    const onAllAddresses = [...sockets.matchAll(/: 0+:(\w{4}) 0+:0000 0A/g)];
    const ports = onAllAddresses.map(([, port = '']) => Number.parseInt(port, 16));
    expect(new Set(ports)).toEqual(new Set([2379, 23_400]));
  });

  it('restores a data directory from its archive', async () => {
    await exec('etcd-mesos', 'backup', 'now');
    await exec(
      'etcd-mesos',
      'restore',
      '--archive=archive',
      `--key-file=${KEYS}/archive.key`,
      '--data-dir=restored',
    );
    expect(await exec('grep', '-c', 'greeting', 'restored/member/snap/db')).not.toBe('0');
  });

  it('keeps its client address when a member is replaced', async () => {
    const [first] = await healthyMembers();
    await exec('etcd-mesos', 'pod', 'replace', 'etcd-0');
    expect(await healthyMembers()).not.toContain(first);
    expect(await readFromHost('greeting')).toBe('hello');
  });

  it.for(['stop', 'kill', 'down'])('keeps its members and data after docker compose %s', async (verb) => {
    const before = await healthyMembers();
    await compose(verb);
    await compose('up', '--wait', '--no-build');
    expect(await healthyMembers()).toEqual(before);
    expect(await readFromHost('greeting')).toBe('hello');
  });
});
