import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';
import { type PodTrial, runInPrivateMachine, STEP_MS_MAX, startPodTrial } from './pod-trial.ts';
import { APPLICATIONS, answering, archived, createShop } from './shop.ts';
import { runUndo } from './tenant.ts';
import { startUndoTrial } from './undo-trial.ts';

const COUPONS = '/apis/shop.example.com/v1/namespaces/default/coupons';
const COUPON = { apiVersion: 'shop.example.com/v1', kind: 'Coupon' };

interface Coupon {
  readonly metadata: { readonly name: string; readonly generation: number };
  readonly spec: { readonly percent: number };
  readonly status?: { readonly observedGeneration: number };
}

/** One pass of an operator that skips what it has observed already. Its work is the till. */
async function operate(api: KubeClient, till: Map<string, number>): Promise<void> {
  const { items } = await api.json<{ items: Coupon[] }>('GET', COUPONS);
  for (const name of till.keys())
    if (!items.some(({ metadata }) => metadata.name === name)) till.delete(name);

  for (const coupon of items) {
    const { name, generation } = coupon.metadata;
    if (coupon.status?.observedGeneration === generation) continue;

    till.set(name, coupon.spec.percent);
    await api.json('PUT', `${COUPONS}/${name}/status`, {
      ...coupon,
      status: { observedGeneration: generation, message: `generation ${generation} is in the till` },
    });
  }
}

async function defineCoupons(api: KubeClient): Promise<void> {
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  await api.json('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'coupons.shop.example.com' },
    spec: {
      group: 'shop.example.com',
      scope: 'Namespaced',
      names: { plural: 'coupons', kind: 'Coupon' },
      versions: [{ name: 'v1', served: true, storage: true, subresources: { status: {} }, schema }],
    },
  });
  await until('the definition', PHASE_MS_MAX, () => api.json('GET', COUPONS));
}

test('an operator that skips an observed generation does its work again, once', async (context) => {
  const trial = await startUndoTrial(context, { encrypted: [], mediaType: 'json', hasRoles: false });
  const { api } = trial;
  const till = new Map<string, number>();
  await defineCoupons(api);
  for (const name of ['deleted', 'edited'])
    await api.json('POST', COUPONS, { ...COUPON, metadata: { name }, spec: { percent: 10 } });
  await operate(api, till);
  const to = await trial.archived();

  const edited = await api.json<Coupon>('GET', `${COUPONS}/edited`);
  await api.json('PUT', `${COUPONS}/edited`, { ...edited, spec: { percent: 100 } });
  await api.json('DELETE', `${COUPONS}/deleted`);
  await operate(api, till);
  expect(Object.fromEntries(till)).toEqual({ edited: 100 });

  const command = `etcd-mesos backup undo --prefix /registry/shop.example.com/ --to ${to} --overwrite`;
  const first = await runUndo(trial, command);
  expect(first.code, first.output).toBe(0);
  await operate(api, till);
  expect(Object.fromEntries(till)).toEqual({ deleted: 10, edited: 10 });

  expect((await runUndo(trial, command)).output).toContain('2 keys: already as they were');
  await trial.archived();
  const summary = await runCli(['backup', 'log', '--summary', '--verbose', '--from', to], trial.environment);
  expect(summary.stdout).toMatch(
    /default\/edited .*\(back to an earlier value\)\n.* changed spec\.percent\n\n.*\(undone already\)/,
  );

  const inverse = await runUndo(trial, /To undo this:\n +(.*)/.exec(first.output)?.[1] ?? '');
  await operate(api, till);
  expect(Object.fromEntries(till), inverse.output).toEqual({ edited: 100 });
});

const WORKLOADS = ['deployment/web', 'statefulset/db', 'daemonset/agent'];

interface Pod {
  readonly metadata: { readonly uid: string; readonly labels: { readonly app: string } };
  readonly spec: { readonly containers: readonly { readonly env?: readonly { readonly value: string }[] }[] };
}

test('workloads serve after an undo, and roll out only for another template', {
  timeout: 20 * 60_000,
}, async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const trial = await startPodTrial(context, 1);
  await trial.startControlPlane('control-1');
  await trial.startNode('node-1');
  await createShop(trial, 'shop', createChance(SEED).stream('shop'));
  const kubectl = (...words: readonly string[]): Promise<string> => trial.kubectl('-n', 'shop', ...words);
  const release = async (version: string): Promise<void> => {
    await kubectl('set', 'env', ...WORKLOADS, `VERSION=${version}`);
    await settled(trial, version);
  };

  const pods = await settled(trial, undefined);
  const atFirst = await archived(trial);
  await kubectl('patch', ...WORKLOADS, '--patch', '{"spec":{"revisionHistoryLimit":5}}');
  await settled(trial, undefined);
  await undoTo(trial, atFirst);
  expect(await settled(trial, undefined)).toEqual(pods);

  await kubectl('delete', ...WORKLOADS, '--cascade=orphan');
  await undoTo(trial, atFirst);
  expect(await settled(trial, undefined)).toEqual(pods);

  await release('b');
  const atSecond = await archived(trial);
  await undoTo(trial, atFirst);
  await settled(trial, undefined);

  // If the undo had taken the numbers back, this template would have those of the one that comes back next.
  await release('c');
  await undoTo(trial, atSecond);
  await settled(trial, 'b');
});

/** Waits until every workload has observed its generation, and only pods of this version exist and answer. Returns their UIDs. */
async function settled(trial: PodTrial, version: string | undefined): Promise<string[]> {
  for (const workload of WORKLOADS) await trial.kubectl('-n', 'shop', 'rollout', 'status', workload);

  return await until(`the pods of version ${version} to answer`, STEP_MS_MAX, async () => {
    const path = `/api/v1/namespaces/shop/pods?labelSelector=app+in+(${APPLICATIONS.join()})`;
    const { items } = await trial.api().json<{ items: Pod[] }>('GET', path);
    for (const { spec } of items) expect(spec.containers[0]?.env?.[0]?.value).toBe(version);

    const answers = await Promise.all(APPLICATIONS.map((app) => answering(trial, 'shop', app)));
    const uids = items.map(({ metadata }) => metadata.uid).sort();
    expect(answers.flat().sort()).toEqual(uids);
    return answers.every(({ length }) => length > 0) && uids;
  });
}

async function undoTo(trial: PodTrial, revision: string): Promise<void> {
  const { archive, apiUrl, tokenFile } = trial.etcd;
  const objects = WORKLOADS.map((workload) => `--object=${workload}`);
  const places = [`--archive=${archive}`, `--scheduler=${apiUrl}`, `--token-file=${tokenFile}`];
  const words = [...objects, '--namespace=shop', `--to=${revision}`, '--overwrite', '--yes', ...places];

  const { code, stdout, stderr } = await runCli(['backup', 'undo', ...words], {}, null, STEP_MS_MAX);
  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toMatch(/^3 keys: (reverted|put back)$/m);
}
