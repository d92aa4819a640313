import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { MINUTE_MS } from '../../../src/base/duration.ts';
import { watchApp } from '../../../src/install/start/app-watch.ts';
import type { Sighting } from '../../../src/install/start/platform.ts';
import { findTwin } from '../../../src/install/start/twin-app.ts';
import type { MarathonApp, MarathonTask } from '../../../src/runtime/http/marathon.ts';
import { createSystemClock } from '../../../src/runtime/machine/clock.ts';

const NO_MOUNT = "Failed to launch container: Path '/mnt/copy' in HOST_PATH volume does not exist";

const task = (id: string, state: string, version = 'v2'): MarathonTask => ({
  id,
  state,
  host: 'a',
  slaveId: 'S1',
  ports: [1],
  version,
});

/** An app whose version `v2` is being deployed. No scheduler answers. */
async function deploying({ hasWorked = true } = {}) {
  let nowMs = 0;
  let app: MarathonApp = { instances: 1, version: 'v1', tasks: [task('old', 'TASK_RUNNING', 'v1')] };
  let failures = 0;
  let isAway = false;
  const watch = watchApp(
    {
      read: async () => (isAway ? Promise.reject(new Error('no answer')) : app),
      findStalled: async (tasks) => tasks.filter(({ id }) => id === 'stalled'),
      deadHostCommands: async () => ({
        deactivate: (id) => `deactivate ${id}`,
        reactivate: (id) => `reactivate ${id}`,
        wipe: (id) => `wipe ${id}`,
      }),
      ask: async () => ({ state: 'silent', why: 'no answer' }),
      logAdvice: () => 'See stderr.',
      queueAdvice: 'See the queue.',
    },
    { ...createSystemClock(), monotonicMs: () => nowMs, pausedMs: () => 0 },
  );
  if (hasWorked) await watch.look();

  const look = (fields: Partial<MarathonApp> = {}, afterMs = 0): Promise<Sighting> => {
    nowMs += afterMs;
    app = { instances: 1, version: 'v2', tasks: [], ...fields };
    return watch.look();
  };
  const fail = (message: string, tasks: MarathonTask[] = [], state = 'TASK_FAILED'): Promise<Sighting> => {
    failures += 1;
    return look({
      tasks,
      lastTaskFailure: { taskId: `${failures}`, host: 'a', state, message, version: 'v2' },
    });
  };
  const lookInVain = async (afterMs: number): Promise<void> => {
    isAway = true;
    await look({}, afterMs);
    isAway = false;
  };
  return { look, fail, lookInVain };
}

test.for<[message: string, advice: string, missingPath?: string]>([
  [NO_MOUNT, 'HOST_PATH', '/mnt/copy'],
  [
    "Failed to launch container: Unexpected HTTP response '404 Not Found' when trying to download the manifest",
    'registry',
  ],
  [
    "Failed to launch container: Failed to fetch all URIs for container 'c': exited with status 1",
    'each file',
  ],
  ['Failed to launch container: Failed to resolve secret', 'Each secret'],
  ['Executor did not register within 10mins', 'download the image'],
])('a task was never launched after “%s”', async ([message, advice, missingPath = null]) => {
  const { fail } = await deploying();
  expect([await fail(message), await fail(message)]).toMatchObject([{ isFinal: false }, { isFinal: false }]);
  const last = await fail(message);
  expect(last).toMatchObject({
    isFinal: true,
    exit: { code: null, report: expect.stringContaining(advice), unlaunched: { missingPath } },
  });
  expect(JSON.stringify(last)).not.toContain('stderr');
});

test('nor was a task that Mesos rejects, or whose program is missing', async () => {
  const unlaunched = { exit: { unlaunched: { missingPath: null } } };
  expect(await (await deploying()).fail('Not authorized to launch as user', [], 'TASK_ERROR')).toMatchObject(
    unlaunched,
  );
  expect(await (await deploying()).fail('Command exited with status 127')).toMatchObject(unlaunched);
});

test('a version has been launched if any of its tasks has run', async () => {
  const { fail } = await deploying();
  await fail('Command exited with status 70');
  await fail(NO_MOUNT);
  expect(await fail(NO_MOUNT)).toEqual({
    state: 'failed',
    isFinal: true,
    exit: { code: 70, report: expect.stringContaining('See stderr.') },
  });
});

test('one agent’s failures do not cut short a task on another, and an old task does not hide them', async () => {
  const slow = await deploying();
  const beside = await deploying();
  const lasts: Sighting[] = [];
  for (let count = 0; count < 3; count += 1) {
    lasts[0] = await slow.fail(NO_MOUNT, [task('pulling', 'TASK_STAGING')]);
    lasts[1] = await beside.fail(NO_MOUNT, [{ ...task('old', 'TASK_RUNNING', 'v1'), startedAt: null }]);
  }
  expect(lasts).toMatchObject([{ isFinal: false }, { isFinal: true }]);
});

test.for<[string, MarathonTask[], number]>([
  ['See the queue.', [], 1],
  ['beyond staging', [task('pulling', 'TASK_STAGING')], 9],
])(
  'the wait for a launch ends with “%s”, unless nothing has worked before',
  async ([report, tasks, minutes]) => {
    const { look } = await deploying();
    await look({ tasks });
    expect(await look({ tasks }, minutes * MINUTE_MS)).toMatchObject({ state: 'silent' });
    expect(await look({ tasks }, 2 * MINUTE_MS)).toMatchObject({
      isFinal: true,
      exit: { report: expect.stringContaining(report), unlaunched: { missingPath: null } },
    });

    const first = await deploying({ hasWorked: false });
    await first.look({ tasks });
    expect(await first.look({ tasks }, 20 * MINUTE_MS)).toMatchObject({ state: 'silent' });
  },
);

test('the time in which Marathon does not answer counts against no app', async () => {
  const { look, lookInVain } = await deploying();
  await look();
  await lookInVain(MINUTE_MS);
  expect(await look({}, MINUTE_MS)).toMatchObject({ state: 'silent' });
  expect(await look({}, 2 * MINUTE_MS)).toMatchObject({ isFinal: true });
});

test('a running task was launched, whatever has failed on other agents', async () => {
  const { fail } = await deploying();
  await fail(NO_MOUNT);
  await fail(NO_MOUNT);
  expect(
    await fail(NO_MOUNT, [{ ...task('good', 'TASK_RUNNING'), startedAt: new Date().toISOString() }]),
  ).toMatchObject({ isFinal: false });

  const last = await fail(NO_MOUNT);
  expect(last).toMatchObject({ isFinal: true });
  expect(last).not.toHaveProperty('exit.unlaunched');
});

test('an exit code comes with its meaning', async () => {
  const { fail } = await deploying();
  expect(await fail('Command exited with status 7')).toMatchObject({
    exit: { report: expect.stringContaining('Exit code 7 means that etcd is missing') },
  });
});

test('an old task that does not end comes with the way to wipe it', async () => {
  const { look } = await deploying();
  const tasks = [task('old', 'TASK_RUNNING', 'v1')];
  expect(await look({ tasks })).toMatchObject({ why: expect.not.stringContaining('wipe') });
  expect(await look({ tasks }, MINUTE_MS)).toMatchObject({
    why: expect.stringContaining('run: deactivate S1 && wipe old'),
  });
});

test('a task that stages on a silent host comes with the steps, also after a failure', async () => {
  const { look, fail } = await deploying();
  const tasks = [task('stalled', 'TASK_STAGING')];
  const steps = expect.stringMatching(/run: deactivate S1 && wipe stalled\n.*run: reactivate S1$/);

  expect(await look({ tasks })).toMatchObject({ state: 'silent', why: steps });
  expect(await fail('Agent was removed', tasks, 'TASK_GONE')).toMatchObject({ exit: { report: steps } });
});

test('a task that cannot be reached is a risk, also if the router has chosen it and nobody answers', async () => {
  const living = createServer((_, response) => response.end('{}')).listen(0, '127.0.0.1');
  const dead = createServer(({ socket }) => socket.destroy()).listen(0, '127.0.0.2');
  await Promise.all([once(living, 'listening'), once(dead, 'listening')]);
  onTestFinished(() => {
    for (const server of [living, dead]) server.close();
  });
  const tasks = Object.entries({ living, dead }).map(([id, server]) => {
    const { address, port } = server.address() as AddressInfo;
    return { ...task(id, 'TASK_RUNNING'), host: address, ports: [port] };
  });

  const sighting = await (await deploying()).look({ instances: 2, tasks });

  expect(sighting).toMatchObject({
    state: 'silent',
    restartRisk: expect.stringContaining('run: deactivate S1 && wipe dead'),
  });
  expect(JSON.stringify(sighting)).not.toContain('wipe living');
});

test('only running schedulers of the same name are a twin, and a list that cannot be read is reported', async () => {
  const scheduler = (name: string) => ({ ETCD_MESOS_FRAMEWORK_NAME: name, ETCD_MESOS_STATE_DIR: 'state' });
  const apps = [
    { id: '/kubernetes', instances: 1, env: { ETCD_MESOS_FRAMEWORK_NAME: 'etcd' } },
    { id: '/suspended', instances: 0, env: scheduler('etcd') },
    { id: '/other', instances: 1, env: scheduler('other') },
    { id: '/etcd', instances: 1, env: scheduler('/etcd') },
  ];
  expect(await findTwin('etcd', async () => apps)).toEqual({ twin: '/etcd', notes: [] });
  expect(await findTwin('etcd', () => Promise.reject(new Error('forbidden')))).toEqual({
    notes: [expect.stringContaining('forbidden')],
  });
});
