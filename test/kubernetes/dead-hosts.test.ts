import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { MINUTE_MS } from '../../src/base/duration.ts';
import { lineOf } from '../../src/base/shell-quote.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { clock, GiveUp, until } from '../wait.ts';
import { type DcosShell, openDcosShell, typeThreeCommands } from './dcos-shell.ts';
import { podOf, runInPrivateMachine, STEP_MS_MAX } from './pod-trial.ts';
import { cutPower, FIVE_HOSTS } from './power.ts';
import { REACH_API } from './silent-host.ts';

/* The seconds that this test prints are those of docs/speed.md. It judges only by the order of events. */

const [FIRST_APP, NEXT_APP] = ['kubernetes-first-node', 'kubernetes-next-node'];
/** Kubernetes waits for six minutes before it moves a dead node's pods. */
const EVICTION_MS_MAX = 10 * MINUTE_MS;

test('after the three commands, each host in turn loses power', {
  timeout: 40 * MINUTE_MS,
}, async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  if (!isInPrivateMachine) return await runInPrivateMachine(context);

  const planeHosts = [...FIVE_HOSTS.planeHosts];
  const shell = await openDcosShell(context, 'open', { ...FIVE_HOSTS, planeHosts });
  await typeThreeCommands(shell);
  await createWorkloads(shell);
  await awaitWhole(shell);
  const [one, other] = shell.kubernetes.running('kubernetes');
  expect(one?.ports).toEqual(other?.ports);

  const pods = await listPods(shell);
  await loseHost(shell, 'agent-1');
  await loseHost(shell, 'agent-3');
  // The first loss has left the active scheduler and the leading controllers on this host.
  await moveLeaderTo(shell, 'agent-2');
  await loseHost(shell, 'agent-2');
  expect(await listPods(shell)).toBe(pods);
  expect(await shell.type('dcos kubectl get nodes --output=name')).toBe('node/node-2\n');

  await updateInPlace(shell, planeHosts);
  await rebootNode(shell, 'node-2', 'node-1');
  await loseNode(shell, 'node-2', 'node-1');
});

async function createWorkloads(shell: DcosShell): Promise<void> {
  const items = Object.entries({ web: 'Deployment', db: 'StatefulSet' }).map(([name, kind]) => {
    const { metadata, spec } = podOf(name, null);
    const template = {
      metadata: { labels: metadata.labels },
      spec: { ...spec, terminationGracePeriodSeconds: 1 },
    };
    return {
      apiVersion: 'apps/v1',
      kind,
      metadata,
      spec: { selector: { matchLabels: metadata.labels }, template },
    };
  });
  writeFileSync(
    join(shell.home, 'workloads.json'),
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  );

  await shell.type('dcos kubectl create --validate=false -f workloads.json');
  await until('the pods', STEP_MS_MAX, () =>
    shell.type('dcos kubectl wait --for=condition=Ready pod/nginx pod/db-0'),
  );
  await until('the Deployment', STEP_MS_MAX, () => runsOn(shell, 'web', 'node-2'));
}

async function awaitWhole({ dcos, kubernetes, type }: DcosShell): Promise<void> {
  await until('a whole site', STEP_MS_MAX, async () => {
    const [planes, schedulers] = await Promise.all([
      kubernetes.deployed('kubernetes'),
      dcos.marathon.deployed('etcd'),
    ]);
    const endpoints = await type(
      'dcos kubectl get endpointslice kubernetes --output=jsonpath={..addresses[*]}',
    );
    const { health } = await viewOf(type);

    expect([planes.length, schedulers.length, endpoints.split(' ').length]).toEqual([2, 2, 2]);
    return health.state === 'healthy' && health.voters === 3;
  });
}

async function moveLeaderTo({ type }: DcosShell, host: string): Promise<void> {
  const { members } = await viewOf(type);

  await type(`dcos etcd leader move --to ${members.find(({ hostname }) => hostname === host)?.slot}`);
}

async function loseHost(shell: DcosShell, host: string): Promise<void> {
  const { type } = shell;
  const boot = cutPower(shell, host);

  await measure(host, {
    'dcos kubectl writes': () => type(`dcos kubectl label --overwrite namespace default lost=${host}`),
    'the controllers act': async () => {
      await type(`dcos kubectl create deployment ${host} --image=none || true`);
      return await type(`dcos kubectl get pods --selector=app=${host} --output=jsonpath={..nodeName}`);
    },
    'a pod reaches the API': () =>
      type(`dcos kubectl exec db-0 -- ${lineOf(['sh', '-c', REACH_API])} && echo yes`),
  });
  await expectUnnoticed(shell);
  await type(`dcos kubectl delete deployment ${host}`);

  await boot();
  await awaitWhole(shell);
}

/** No third agent has room, so each control plane must give its ports up. */
async function updateInPlace(shell: DcosShell, planeHosts: string[]): Promise<void> {
  const old = shell.kubernetes.running('kubernetes');
  planeHosts.splice(0, Infinity, ...old.map(({ host }) => host));

  shell.kubernetes.restart('kubernetes');
  await awaitWhole(shell);
  expect(shell.kubernetes.running('kubernetes').filter((task) => old.includes(task))).toEqual([]);
}

/** The bare pod shows that nothing was replaced. */
async function rebootNode(shell: DcosShell, host: string, successor: string): Promise<void> {
  const { type } = shell;
  const boot = cutPower(shell, host);
  await until('the successor', STEP_MS_MAX, () =>
    type(`dcos kubectl wait --for=condition=Ready node/${successor}`),
  );

  await boot();
  await until(
    'the former node alone',
    STEP_MS_MAX,
    async () => (await type('dcos kubectl get nodes --output=name')) === `node/${host}\n`,
  );
  await until('the bare pod', STEP_MS_MAX, () => type('dcos kubectl exec nginx -- true'));
}

async function loseNode(shell: DcosShell, host: string, successor: string): Promise<void> {
  const { dcos, kubernetes, type } = shell;
  cutPower(shell, host);

  await measure(host, {
    'dcos kubectl writes': () => type(`dcos kubectl label --overwrite namespace default lost=${host}`),
    'the successor is ready': async () => {
      await type(`dcos kubectl wait --for=condition=Ready node/${successor}`);
      await expectUnnoticed(shell);
      return true;
    },
    'the Deployment’s pod runs': () => runsOn(shell, 'web', successor),
  });
  await until('one app', STEP_MS_MAX, () => kubernetes.answer(`/v2/apps/${FIRST_APP}`) === null);
  expect(kubernetes.running(NEXT_APP)).toMatchObject([{ host: successor }]);

  // For all that anybody knows, the StatefulSet's pod still runs.
  expect(await type('dcos kubectl get pods 2>&1 >/dev/null')).toContain(host);
  expect(await type('dcos kubectl get pod db-0 --output=jsonpath={.spec.nodeName}')).toBe(host);

  await dcos.mesos.markGone(dcos.mesos.agents.findIndex(({ hostname }) => hostname === host));
  await measure('the agent is marked gone', {
    'its Node is deleted': async () => !(await type('dcos kubectl get nodes --output=name')).includes(host),
    'the StatefulSet’s pod runs': () => runsOn(shell, 'db', successor),
  });
}

/** Waits for all at once, and prints after how many seconds each was true. */
async function measure(
  event: string,
  checks: Readonly<Record<string, () => Promise<unknown>>>,
): Promise<void> {
  const sinceMs = clock.monotonicMs();

  const seconds = await Promise.all(
    Object.entries(checks).map(async ([what, check]) => {
      await until(what, EVICTION_MS_MAX, async () => Boolean(await check()));
      return `${what} after ${((clock.monotonicMs() - sinceMs) / 1000).toFixed(1)} s`;
    }),
  );
  console.log(`${event}: ${seconds.join(', ')}`);
}

async function expectUnnoticed({ dcos: { mesos } }: DcosShell): Promise<void> {
  const state: unknown = await (await fetch(`${mesos.masterUrl}/state`)).json();

  if (Object(state).activated_slaves !== mesos.agents.length)
    throw new GiveUp('Mesos has noticed the dead host');
}

async function runsOn({ type }: DcosShell, app: string, host: string): Promise<boolean> {
  const fields = `status.phase=Running,spec.nodeName=${host}`;

  return (
    (await type(`dcos kubectl get pods --selector=app=${app} --field-selector=${fields} --output=name`)) !==
    ''
  );
}

const listPods = ({ type }: DcosShell): Promise<string> =>
  type(
    "dcos kubectl get pods nginx db-0 '--output=jsonpath={..containerID} {..restartCount} {..conditions}'",
  );

const viewOf = async (type: DcosShell['type']): Promise<PublishedView> =>
  publishedViewSchema.parse(JSON.parse(await type('dcos etcd status --json')));
