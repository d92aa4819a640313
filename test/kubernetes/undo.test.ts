import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { runCli } from '../cli/run-cli.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';
import { startConfigMaps } from './config-maps.ts';
import { makeSecretsFor, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';
import type { KubeClient } from './kube-client.ts';

interface KubeObject {
  readonly metadata: { readonly name: string; readonly uid: string; readonly resourceVersion: string };
  readonly data?: unknown;
  readonly spec?: unknown;
}

const CORE = '/api/v1/namespaces/shop';
const APPS = '/apis/apps/v1/namespaces/shop';
const WIDGETS = '/apis/example.com/v1/namespaces/shop/widgets';
const LISTS = [
  ...['services', 'secrets', 'serviceaccounts', 'persistentvolumeclaims'].map((name) => `${CORE}/${name}`),
  ...[`${APPS}/deployments`, `${APPS}/replicasets`, WIDGETS],
];
/** The garbage collector acts within seconds. */
const OBSERVE_MS = 60_000;

test('a deleted namespace comes back with one command, while another keeps working', async (context) => {
  skipWithoutKubernetes(context);
  const trial = await startRecoveryTrial(context);
  trial.start('--etcd-binary', releaseFrom(context, 5).path, '--archive', trial.archive);
  const { record } = await trial.settled('three members');
  const encryption = join(trial.directory, 'encryption.json');
  const providers = [{ aescbc: { keys: [{ name: 'one', secret: randomBytes(32).toString('base64') }] } }];
  const kind = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };
  writeFileSync(encryption, JSON.stringify({ ...kind, resources: [{ resources: ['secrets'], providers }] }));
  const app = renderKubernetes({
    kubernetes: {
      'etcd-mesos-framework-name': 'etcd',
      'etcd-prefix': '/clusters/blue',
      'etcd-tls': true,
      'apiserver-args': `--bind-address=127.0.0.1 --encryption-provider-config=${encryption}`,
    },
    mesos: { master: trial.mesos.masterAddress },
  });
  const { api, pids } = await startControlPlane(context, app, {
    directory: trial.directory,
    secrets: makeSecretsFor(trial, 'secrets'),
    dnsServer: (await startMesosNames(context, trial.mesos)).address,
  });
  const maps = await startConfigMaps(context, () => api);
  const held = await createShop(api);
  const before = await objectsOf(api);
  const processes = pids('kube-');
  const archived = async () => {
    await maps.awaitWrites(1);
    await trial.awaitArchived(maps.acks.at(-1)?.version ?? 1n);
  };
  const archive = ['--archive', trial.archive];

  await api.json('DELETE', CORE);
  await until(
    'the pods to be deleted',
    PHASE_MS_MAX,
    async () => (await list(api, `${CORE}/pods`)).length === 0,
  );
  await archived();
  const early = await trial.cli('backup', 'undo', '--namespace', 'shop', '--to', 'head', '--yes', ...archive);
  expect(early).toMatchObject({ code: 1, stderr: expect.stringContaining('Do not wait') as string });
  const stored = await api.json<{ metadata: object }>('GET', held);
  await api.json('PUT', held, { ...stored, metadata: { ...stored.metadata, finalizers: [] } });
  await until(
    'the namespace to be gone',
    PHASE_MS_MAX,
    async () => (await api.request('GET', CORE)).status === 404,
  );
  await archived();

  const summary = await runCli(['backup', 'log', '--summary', '--from', '10m ago', ...archive]);
  const [, command = ''] =
    /^ {2}etcd-mesos (backup undo --namespace shop --to \d+ .*)$/m.exec(summary.stdout) ?? [];
  const output = await trial.command(...command.split(' '), '--yes');
  console.log(summary.stdout, output);
  expect(output).toMatch(/persistentvolumeclaim shop\/data[\s\S]*cannot be read[\s\S]*secret shop\//);

  await clock.sleep(OBSERVE_MS);
  expect(await objectsOf(api)).toEqual(before);
  expect(await maps.check()).toEqual({ lost: [], relists: 0 });
  expect(pids('kube-')).toEqual(processes);
  expect(trial.record().seats.map(({ task }) => task)).toEqual(record.seats.map(({ task }) => task));
  // The controllers work in the namespace again.
  expect(await list(api, `${CORE}/pods`)).toHaveLength(3);
  const scale = await api.json<object>('GET', `${APPS}/deployments/web/scale`);
  await api.json('PUT', `${APPS}/deployments/web/scale`, { ...scale, spec: { replicas: 4 } });
  await until('a fourth pod', PHASE_MS_MAX, async () => (await list(api, `${CORE}/pods`)).length === 4);
});

const list = async (api: KubeClient, path: string) =>
  (await api.json<{ items: KubeObject[] }>('GET', path)).items;

async function objectsOf(api: KubeClient): Promise<object[]> {
  const lists = await Promise.all(LISTS.map((path) => list(api, path)));
  const all = [await api.json<KubeObject>('GET', CORE), ...lists.flat()];
  return all.map(({ metadata: { name, uid }, data, spec }) => ({ name, uid, data, spec }));
}

/** Returns the path of an object whose finalizer keeps the namespace from going away. */
async function createShop(api: KubeClient): Promise<string> {
  const create = (path: string, name: string, body: object = {}, metadata: object = {}) =>
    until(`${name} to be created`, PHASE_MS_MAX, () =>
      api.json<KubeObject>('POST', path, { ...body, metadata: { name, ...metadata } }),
    );
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  await create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', 'widgets.example.com', {
    spec: {
      ...{ group: 'example.com', scope: 'Namespaced', names: { plural: 'widgets', kind: 'Widget' } },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  await create('/api/v1/namespaces', 'shop');
  const labels = { app: 'web' };
  const template = {
    metadata: { labels },
    spec: { containers: [{ name: 'web', image: 'web.example/web' }] },
  };
  await create(`${APPS}/deployments`, 'web', {
    spec: { replicas: 3, selector: { matchLabels: labels }, template },
  });
  await create(`${CORE}/services`, 'web', { spec: { selector: labels, ports: [{ port: 80 }] } });
  const resources = { requests: { storage: '1Gi' } };
  await create(`${CORE}/persistentvolumeclaims`, 'data', {
    spec: { accessModes: ['ReadWriteOnce'], resources },
  });
  await create(`${CORE}/secrets`, 'password', { stringData: { password: 'a secret' } });
  // A chain of owners in which each dependent has a name that sorts before that of its owner.
  const widget = { apiVersion: 'example.com/v1', kind: 'Widget' };
  let ownerReferences: object[] = [];
  for (const name of ['z', 'y', 'x']) {
    const { metadata } = await create(
      WIDGETS,
      name,
      { ...widget, spec: { size: name } },
      { ownerReferences },
    );
    ownerReferences = [{ ...widget, name, uid: metadata.uid }];
  }
  await create(`${CORE}/secrets`, 'of-widget', { stringData: { token: 'another' } }, { ownerReferences });
  await create(WIDGETS, 'held', widget, { finalizers: ['example.com/hold'] });
  await until('three pods', PHASE_MS_MAX, async () => (await list(api, `${CORE}/pods`)).length === 3);
  return `${WIDGETS}/held`;
}
