import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import type { Task } from '../../scripts/kubernetes/marathon.ts';
import { runCli } from '../cli/run-cli.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { until } from '../wait.ts';
import { type PodTrial, runInPrivateMachine, STEP_MS_MAX, startPodTrial } from './pod-trial.ts';
import { APPLICATIONS, type Application, answering, archived, createShop } from './shop.ts';

/*
 * Random accidents among pods that really run. The operator runs the first command of the summary, and nothing else.
 * The oracle is what answers over HTTP, and which pods Kubernetes starts for a Job.
 */

interface Accident {
  /** The arguments of kubectl. NAME stands for the shop, and NODE for the node of its database. */
  readonly command: string;
  /** The labels of the pods that end and are not replaced. */
  readonly ends: readonly string[];
}

const ACCIDENTS: readonly Accident[] = [
  { command: 'delete deployment web', ends: ['web'] },
  { command: 'delete statefulset db', ends: ['db'] },
  { command: 'delete daemonset agent', ends: ['agent'] },
  { command: 'delete job import migrate', ends: ['import', 'migrate'] },
  {
    command: 'delete deployment/web service/web clusterrole/NAME statefulset/db job/import',
    ends: ['web', 'db', 'import'],
  },
  { command: 'delete namespace NAME', ends: [...APPLICATIONS, 'import', 'migrate'] },
  { command: 'delete pods --all', ends: [] },
  { command: 'delete node NODE', ends: [] },
  { command: 'scale deployment web --replicas=0', ends: ['web'] },
  { command: 'scale statefulset db --replicas=0', ends: ['db'] },
];
const INTERLUDES = ['nothing', 'drain', 'removal'] as const;
const HOSTS = ['node-1', 'node-2'];

interface Item {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly labels?: { readonly app?: string };
    readonly deletionTimestamp?: string;
  };
  readonly spec: { readonly nodeName?: string };
  readonly status: { readonly phase?: string; readonly succeeded?: number };
}

interface Scene {
  readonly trial: PodTrial;
  readonly nodes: Map<string, Task>;
  readonly shop: string;
  readonly random: RandomStream;
}

test('after the first proposed undo, every application serves', { timeout: 30 * 60_000 }, async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const trial = await startPodTrial(context, 1);
  await trial.startControlPlane('control-1');
  const nodes = new Map<string, Task>();

  for (const [index, accident] of createChance(SEED).stream('order').shuffle(ACCIDENTS).entries()) {
    const scene = {
      trial,
      nodes,
      shop: `shop-${index}`,
      random: createChance(SEED).stream(accident.command),
    };
    const closing = trial.kubectl('delete', 'namespace', `shop-${index - 1}`, '--ignore-not-found');
    await Promise.all([closing, openShop(scene)]);
    await runAccident(scene, accident);
  }
});

async function openShop(scene: Scene): Promise<void> {
  const { trial, nodes, shop, random } = scene;
  for (const host of HOSTS) if (!nodes.has(host)) nodes.set(host, await trial.startNode(host));
  await until('two nodes', STEP_MS_MAX, () => trial.kubectl('uncordon', ...HOSTS));
  await trial.kubectl('wait', 'node', ...HOSTS, '--for=condition=Ready', `--timeout=${STEP_MS_MAX}ms`);

  await createShop(trial, shop, random);
  await awaitServing(scene, APPLICATIONS);
  await until('the Jobs', STEP_MS_MAX, async () => {
    await trial.kubectl('wait', '-n', shop, 'job/migrate', '--for=condition=Complete', '--timeout=5s');
    return (await podsOf(scene, 'import')).some(({ status }) => status.phase === 'Running');
  });
}

async function runAccident(scene: Scene, { command, ends }: Accident): Promise<void> {
  const { trial, shop, random } = scene;
  const node = (await podsOf(scene, 'db'))[0]?.spec.nodeName ?? '';
  const [claim] = await list(scene, '/api/v1', 'persistentvolumeclaims');
  const from = await archived(trial);

  await trial.kubectl('-n', shop, ...command.replace('NAME', shop).replace('NODE', node).split(' '));
  const losesNode = command.includes('NODE');
  const interlude = losesNode ? 'nothing' : random.pick(INTERLUDES);
  await until('the pods to end', STEP_MS_MAX, async () => {
    const pods = await podsOf(scene);
    return !pods.some(
      ({ metadata, spec }) =>
        ends.includes(metadata.labels?.app ?? '') || (losesNode && spec.nodeName === node),
    );
  });
  if (interlude !== 'nothing') await takeAway(scene, node, interlude === 'removal');

  const survivors = APPLICATIONS.filter((app) => !ends.includes(app));
  const serving = await awaitServing(scene, survivors);
  const output = await undoFirst(trial, from);
  console.log(`SEED=${SEED}: ${command}, then ${interlude}\n${output}`);

  const servingNow = await awaitServing(scene, APPLICATIONS);
  const living = (await podsOf(scene)).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  expect(living.map(({ metadata }) => metadata.uid)).toEqual(expect.arrayContaining(serving));
  expect(servingNow).toEqual(expect.arrayContaining(serving));

  const [claimNow] = await list(scene, '/api/v1', 'persistentvolumeclaims');
  expect(claimNow?.metadata.uid, 'the database has its old claim').toBe(claim?.metadata.uid);
  await trial.kubectl('get', 'clusterrole', shop);
  if (ends.includes('import')) await checkJobs(scene, output, ends);
  if (!losesNode) return;

  // A node's task ends when its Node is deleted. The next shop starts another, as Marathon would.
  await trial.kubectl('get', 'node', node);
  await scene.nodes.get(node)?.ended;
  scene.nodes.delete(node);
}

async function checkJobs(scene: Scene, output: string, ends: readonly string[]): Promise<void> {
  await until('the Job to run again', STEP_MS_MAX, async () => (await podsOf(scene, 'import')).length > 0);
  expect(/RUN AGAIN:\n((?: {4}.*\n)*)/.exec(output)?.[1]).toBe(`    job ${scene.shop}/import\n`);

  const jobs = await list(scene, '/apis/batch/v1', 'jobs');
  expect(jobs.find(({ metadata }) => metadata.name === 'migrate')?.status.succeeded).toBe(1);
  if (ends.includes('migrate')) expect(await podsOf(scene, 'migrate')).toEqual([]);
}

/** A node's task removes its Node when it is killed. */
async function takeAway({ trial, nodes, shop }: Scene, node: string, isRemoved: boolean): Promise<void> {
  await trial.kubectl('drain', node, '--ignore-daemonsets');
  if (!isRemoved) return;

  await nodes.get(node)?.kill();
  nodes.delete(node);
  await trial.kubectl('delete', 'node', node, '--ignore-not-found');
  // Kubernetes would do this itself after a minute.
  await trial.kubectl('delete', 'pods', '-n', shop, '--force', `--field-selector=spec.nodeName=${node}`);
}

/** Returns the summary, and the output of its first command if it has one. */
async function undoFirst(trial: PodTrial, from: string): Promise<string> {
  const { archive, apiUrl, tokenFile } = trial.etcd;
  const environment = {
    ETCD_MESOS_ARCHIVE: archive,
    ETCD_MESOS_SCHEDULER: apiUrl,
    ETCD_MESOS_TOKEN_FILE: tokenFile,
  };
  await archived(trial);
  const summary = await runCli(
    ['backup', 'log', '--summary', '--from', from],
    environment,
    null,
    STEP_MS_MAX,
  );
  expect(summary.code, summary.stderr).toBe(0);

  const [, command] = /^ {2}etcd-mesos (backup undo .*)$/m.exec(summary.stdout) ?? [];
  if (command === undefined) return summary.stdout;

  const undo = await runCli([...command.split(' '), '--yes'], environment, null, STEP_MS_MAX);
  const output = `${summary.stdout}$ ${command}\n${undo.stdout}${undo.stderr}`;
  expect(undo.code, output).toBe(0);
  return output;
}

/** Waits until each application answers, with pods that are not about to end. Returns the UIDs of those pods. */
async function awaitServing(scene: Scene, apps: readonly Application[]): Promise<string[]> {
  const uids: string[] = [];
  for (const app of apps) {
    const found = await until(`${app} of ${scene.shop} to answer`, STEP_MS_MAX, async () => {
      const pods = await podsOf(scene, app);
      const answers = await answering(scene.trial, scene.shop, app);
      return (
        answers.length > 0 &&
        answers.every((uid) =>
          pods.some(({ metadata }) => metadata.uid === uid && !metadata.deletionTimestamp),
        ) &&
        answers
      );
    });
    uids.push(...found);
  }
  return uids;
}

async function podsOf(scene: Scene, app?: string): Promise<Item[]> {
  return await list(scene, '/api/v1', app === undefined ? 'pods' : `pods?labelSelector=app=${app}`);
}

async function list({ trial, shop }: Scene, group: string, resource: string): Promise<Item[]> {
  return (await trial.api().json<{ items: Item[] }>('GET', `${group}/namespaces/${shop}/${resource}`)).items;
}
