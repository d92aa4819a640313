import { expect, type TestContext, test } from 'vitest';
import { type KubernetesApp, renderKubernetes } from '../../../scripts/package/kubernetes-app.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { HandOver, UNREADY_MS } from '../../../src/runtime/kubernetes/hand-over.ts';
import { createJsonApi } from '../../../src/runtime/kubernetes/json-api.ts';
import { keepApps, type Task } from '../../package/marathon.ts';
import { serveMarathon } from '../../package/marathon-api.ts';
import { clock, until } from '../../wait.ts';

const PLANE = '/kubernetes';
const WAIT_MS = 60_000;
const APP = renderKubernetes({ kubernetes: { instances: 2, 'port-prefix': 3144, 'hand-over': true } });

interface Plane extends Task {
  readonly id: string;
  readonly handOver: HandOver;
  state: 'ready' | 'unready' | 'dead';
}

/** Two agents have a control plane each, and no third has room. New ones are not ready by themselves. */
async function startSite(context: TestContext) {
  let nowMs = 0;
  const stopped: Plane[] = [];
  const planeOf = (id: string): Plane | undefined => apps.running(PLANE).find((one) => one.id === id);

  const apps = keepApps<KubernetesApp, Plane>(context, {
    hasSecrets: true,
    hosts: () => ['a', 'b'],
    passes: (_url, { state }) => Promise.resolve(state === 'ready'),
    launch: (_app, host, id) => {
      const { promise: ended, resolve } = Promise.withResolvers<Awaited<Task['ended']>>();
      const handOver: HandOver = new HandOver({
        marathon,
        appId: PLANE,
        taskId: id,
        isReady: (task) => Promise.resolve(planeOf(task.id)?.state === 'ready'),
        clock: { ...clock, monotonicMs: () => nowMs },
        say: () => undefined,
      });
      const kill = (): Promise<void> => {
        stopped.push(plane);
        return Promise.resolve(resolve({ state: 'TASK_KILLED' }));
      };
      const plane: Plane = { id, host, ports: [31_440], ended, kill, handOver, state: 'unready' };
      return Promise.resolve(plane);
    },
  });
  const transport = createHttpTransport();
  context.onTestFinished(() => transport.close());
  const marathon = createJsonApi(
    'Marathon',
    `http://127.0.0.1:${await serveMarathon(context, apps)}`,
    transport,
  );

  const step = () =>
    Promise.all(
      apps.running(PLANE).flatMap(({ state, handOver }) => (state === 'dead' ? [] : [handOver.step()])),
    );
  const pass = async (durationMs: number): Promise<void> => {
    await step();
    nowMs += durationMs;
    await step();
  };
  const finish = () =>
    until('the deployment', WAIT_MS, async () => {
      for (const plane of apps.running(PLANE)) plane.state = 'ready';
      await step();
      return apps.running(PLANE).filter((one) => one.state === 'ready' && !old.includes(one)).length === 2;
    });

  const old: Plane[] = [];
  apps.put(APP);
  await finish();
  old.push(...(await apps.deployed(PLANE)).toSorted((a, b) => (a.id < b.id ? -1 : 1)));
  return { apps, old, stopped, pass, finish };
}

test('an update without a spare agent stops one control plane, and the other once the new one is ready', async (context) => {
  const { apps, old, stopped, pass, finish } = await startSite(context);
  await pass(UNREADY_MS);
  expect(stopped).toEqual([]);

  apps.put(APP);
  await pass(0);
  await until('a new task', WAIT_MS, () => apps.running(PLANE).some((one) => !old.includes(one)));
  await pass(UNREADY_MS);
  expect(stopped).toEqual([old[0]]);

  await finish();
  expect(new Set(stopped)).toEqual(new Set(old));
});

test.for([0, 1])(
  'an update spares the only living control plane if number %i is dead',
  async (at, context) => {
    const { apps, old, stopped, pass, finish } = await startSite(context);
    Object.assign(old[at] ?? {}, { state: 'dead' });

    apps.put(APP);
    await pass(UNREADY_MS);
    expect(stopped).toEqual([]);

    await finish();
  },
);

test('an update replaces control planes that have long been unready, one at a time', async (context) => {
  const { apps, old, stopped, pass } = await startSite(context);
  for (const plane of old) plane.state = 'unready';

  apps.put(APP);
  await pass(UNREADY_MS - 1);
  expect(stopped).toEqual([]);

  await pass(1);
  expect(stopped).toEqual([old[0]]);
});
