import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { skipWithout } from '../needs.ts';
import { withOpenChoices } from '../open-choices.ts';
import { until } from '../wait.ts';
import { ETCD_MESOS, openPrivateHost, type PrivateHost, STEP_MS_MAX } from './private-host.ts';

/* Runs clusters on hosts that are set up differently from a developer's machine. Members run from the tarball. */

const MASTER = ['--master', '127.0.0.1:5050'];
const SCHEDULER = [
  ...ETCD_MESOS,
  'scheduler',
  ...MASTER,
  '--state-dir',
  'state',
  '--cpus',
  '0.1',
  '--mem',
  '256',
  '--disk',
  '1024',
];
/** An exit code of curl. */
const CANNOT_CONNECT = 7;
const KEY = { key: btoa('key') };

let host: PrivateHost;
beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv', 'prlimit');
  host = await openPrivateHost(context);
  host.start(...ETCD_MESOS, 'local', 'master', '--port', '5050');
});

function agent(number: number, ip: string): readonly string[] {
  const names = ['--hostname', `agent-${number}`, '--work-dir', `agent-${number}`, '--ip', ip];
  return [
    ...ETCD_MESOS,
    'local',
    'agent',
    ...MASTER,
    ...names,
    '--port',
    `505${number}`,
    '--ports',
    `31${number}00-31${number}99`,
  ];
}

const post = (url: string, body: object): Promise<string> =>
  host.run('curl', '-gfsS', '-m', '30', url, '-d', JSON.stringify(body));
const isHealthy = ({ health, size }: PublishedView): boolean =>
  health.state === 'healthy' && health.healthyVoters === size;

test('a scheduler, three members and a proxy work on a network that has only IPv6', async () => {
  for (const last of [1, 2, 3]) {
    await host.run('ip', 'address', 'add', `fd00::${last}/128`, 'dev', 'lo', 'nodad');
    host.start(...agent(last, `fd00::${last}`));
  }
  await host.run('ip', '-6', 'route', 'add', 'default', 'dev', 'lo');
  host.start(...SCHEDULER, ...withOpenChoices(['--archive', 'archive']));
  const { scheduler, endpoints } = await host.awaitView('a healthy cluster', isHealthy);
  for (const url of [scheduler.url, ...endpoints.client, ...endpoints.peer])
    expect(url).toMatch(/^http:\/\/\[fd00::\d\]:\d+$/);

  const proxy = 'http://[fd00::1]:2379';
  host.start(...ETCD_MESOS, 'proxy', '--scheduler', scheduler.url, '--listen-client-urls', proxy);
  await until('a write', STEP_MS_MAX, () => post(`${proxy}/v3/kv/put`, { ...KEY, value: btoa('value') }));
  const fromPage = ['-gs', '-H', 'Origin: http://page.example', '-d', JSON.stringify(KEY)];
  expect(await host.run('curl', ...fromPage, `${proxy}/v3/kv/deleterange`)).toContain('--allow-origins');
  expect(await post(`${proxy}/v3/kv/range`, KEY)).toContain(btoa('value'));
  await host.awaitView(
    'the archived write',
    ({ archive }) => Number(archive?.archivedRevision) >= 2 && archive?.lastFull != null,
  );

  // A restore makes the members read the archive from the scheduler, and the data file from each other.
  await host.run(...ETCD_MESOS, 'restore', '--into-cluster', '--to', '2', '--yes');
  await host.awaitView('the restored cluster', (view) => isHealthy(view) && view.epoch?.number === 2);
  expect(await until('a read', STEP_MS_MAX, () => post(`${proxy}/v3/kv/range`, KEY))).toContain(
    btoa('value'),
  );
});

test('a new member leaves agents that cannot run it, and listens only on loopback if its agent is at 127.0.1.1', async () => {
  const awaitCause = async (cause: string): Promise<void> => {
    await host.awaitView(`"${cause}"`, ({ blocked }) =>
      blocked.some(({ message }) => message.includes(cause)),
    );
    // The member may get its next seat at once, so only the activity log is sure to show the move.
    await host.awaitView(`a move because of "${cause}"`, ({ story }) =>
      story.some(({ text, reason }) => text.startsWith('leaves ') && reason.includes(cause)),
    );
  };
  await host.run('ip', 'address', 'add', '10.0.0.1/32', 'dev', 'lo');
  mkdirSync(join(host.directory, 'agent-1'));
  await host.run('mount', '-t', 'tmpfs', '-o', 'noexec', 'tmpfs', 'agent-1');
  host.start(...agent(1, '127.0.0.1'));
  host.start(...SCHEDULER, ...withOpenChoices(['--cluster-size', '1']));
  await awaitCause('mounted noexec');
  host.start('prlimit', '--nofile=128', ...agent(2, '127.0.0.1'));
  await awaitCause('limit of open files is too low');

  host.start('prlimit', '--nofile=256', ...agent(3, '127.0.1.1'));
  const { members, warnings } = await host.awaitView('a healthy cluster', isHealthy);
  const message = expect.stringContaining('only 106 client connections');
  expect(warnings).toContainEqual({ code: 'few-open-files', message, slot: 'etcd-0' });
  const { client, peer, supervisor } = members[0]?.ports ?? {};
  await post(`http://127.0.1.1:${client}/v3/kv/put`, KEY);
  for (const port of [client, peer, supervisor])
    await expect(host.run('curl', '-sS', `http://10.0.0.1:${port}/`)).rejects.toMatchObject({
      code: CANNOT_CONNECT,
    });
});
