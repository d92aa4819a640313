import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';
import {
  CLAIM,
  definitionOf,
  type KubeObject,
  make,
  makeVolume,
  POD,
  read,
  type Volume,
} from './random-cluster.ts';
import type { UndoTrial } from './undo-trial.ts';

/* One team's namespace, and an operator who does what the summary says. */

/** An object, by its path in Kubernetes' API and its key below etcd's prefix. */
export interface Located {
  readonly path: string;
  readonly key: string;
}

export interface Tenant {
  readonly name: string;
  readonly namespace: Located;
  readonly definition: Located;
  /** The list of its custom objects. */
  readonly gadgets: string;
  /** A custom object with a finalizer. */
  readonly held: Located;
  readonly claim: Located;
  readonly volume: Volume;
  /** Secrets and ConfigMaps. */
  readonly settings: Located[];
  readonly deployment: Located;
}

const HOLD = { finalizers: ['example.com/hold'] };

/** @param holdsClaim whether a finalizer keeps the claim after its mark */
export async function makeTenant(
  { api, directory }: UndoTrial,
  name: string,
  holdsClaim = false,
): Promise<Tenant> {
  const group = `${name}.example.com`;
  const definition = await make(
    api,
    'CustomResourceDefinition',
    `gadgets.${group}`,
    definitionOf(group, 'Gadget', 'gadgets'),
  );
  const namespace = await make(api, 'Namespace', name);

  const gadgets = `/apis/${group}/v1/namespaces/${name}/gadgets`;
  const held = {
    apiVersion: `${group}/v1`,
    kind: 'Gadget',
    metadata: { name: 'held', ...HOLD },
    spec: { size: 1 },
  };
  await until('the new kind to be served', PHASE_MS_MAX, () => api.json('POST', gadgets, held));

  const settings: Located[] = [];
  for (const each of ['a', 'b']) {
    settings.push(await make(api, 'Secret', `${name}/${each}`, { stringData: { value: 'first' } }));
    settings.push(await make(api, 'ConfigMap', `${name}/${each}`, { data: { value: 'first' } }));
  }
  const labels = { app: 'web' };
  const spec = {
    replicas: 1,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: POD },
  };
  const deployment = await make(api, 'Deployment', `${name}/web`, { spec });

  const volume = await makeVolume(api, directory, { namespace: name, claim: 'data', isRetained: false });
  const claim = await make(api, 'PersistentVolumeClaim', `${name}/data`, {
    spec: CLAIM,
    metadata: holdsClaim ? HOLD : {},
  });
  await until(
    'the claim to be bound',
    PHASE_MS_MAX,
    async () => (await read(api, claim.path))?.status?.phase === 'Bound',
  );

  const located = { path: `${gadgets}/held`, key: `${group}/gadgets/${name}/held` };
  return { name, namespace, definition, gadgets, held: located, claim, volume, settings, deployment };
}

/** Starts a pod that uses the claim. There is no kubelet, so once it is marked, it stays until the result is called. */
export async function useClaim(api: KubeClient, { name }: Tenant): Promise<() => Promise<unknown>> {
  const { path } = await make(api, 'Pod', `${name}/db`, {
    spec: {
      ...POD,
      nodeName: 'worker',
      terminationGracePeriodSeconds: 5,
      tolerations: [{ operator: 'Exists' }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
    },
  });
  return async () => await api.request('DELETE', `${path}?gracePeriodSeconds=0`);
}

/** Returns the objects of a new release that has been upgraded once, and the command that upgrades it again. */
export async function installRelease({ directory, shell }: UndoTrial, { name }: Tenant) {
  const chart = join(directory, `${name}-chart`);
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), '{apiVersion: v2, name: shop, version: 1.0.0}');
  writeFileSync(
    join(chart, 'templates/config.yaml'),
    'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: of-chart}\ndata: {value: "{{ .Release.Revision }}"}\n',
  );

  const upgrade = `helm upgrade --install shop ${chart} --namespace ${name}`;
  await shell(`${upgrade}; ${upgrade}`);

  const names = [
    'configmaps/of-chart',
    'secrets/sh.helm.release.v1.shop.v1',
    'secrets/sh.helm.release.v1.shop.v2',
  ];
  const objects = names.map((each) => ({
    path: `/api/v1/namespaces/${name}/${each}`,
    key: each.replace('/', `/${name}/`),
  }));
  return { objects, upgrade };
}

/** Changes an object, and tries again if somebody else was faster. */
export async function update(
  api: KubeClient,
  { path }: Located,
  change: (object: KubeObject) => object,
): Promise<void> {
  await until(`${path} to be changed`, PHASE_MS_MAX, async () => {
    const object = await read(api, path);
    return object === null || (await api.request('PUT', path, change(object))).status === 200;
  });
}

export async function removeFinalizers(api: KubeClient, located: Located): Promise<void> {
  await update(api, located, (object) => ({ ...object, metadata: { ...object.metadata, finalizers: [] } }));
}

/** What a user cares about, as the API shows it now. */
export async function stateOf(api: KubeClient, { path }: Located): Promise<object | null> {
  const object = await read(api, path);
  if (object === null) return null;

  const { metadata, data, spec } = object;
  return { uid: metadata.uid, marked: metadata.deletionTimestamp !== undefined, data, spec };
}

/** Returns the summary, and its commands for one tenant. */
export async function proposals(trial: UndoTrial, { name }: Tenant, from: string) {
  await trial.archived();
  const summarise = async (...more: readonly string[]): Promise<string> => {
    const summary = await runCli(
      ['backup', 'log', '--summary', '--verbose', '--from', from, ...more],
      trial.environment,
    );
    expect(summary.code, summary.stderr).toBe(0);
    return summary.stdout;
  };
  const isOwn = (text: string): boolean => new RegExp(`\\b${name}\\b`).test(text);

  const sections = (await summarise()).split('\n\n').filter((text) => /^ {2}\d+ keys?\b/.test(text));
  const summary = sections.filter((text) => isOwn(text) && !text.includes('(routine)')).join('\n\n');
  let lines = summary.split('\n').map((line) => line.trim());

  // The accidents of several tenants can fall into one burst, but each tenant may undo only its own.
  if (!(summary.match(/--(object|prefix) \S+/g) ?? []).every(isOwn)) {
    const rows = JSON.parse(await summarise('--json')) as Row[];
    const own = rows.filter(
      ({ kind, routine, command }) => kind === 'deletion' && !routine && isOwn(command ?? ''),
    );
    lines = own.flatMap(({ protect, command }) => [...protect, command ?? '']);
  }

  return {
    summary,
    patches: lines.filter((line) => line.includes('kubectl patch')),
    undos: lines.filter((line) => line.startsWith('etcd-mesos backup undo')),
  };
}

interface Row {
  readonly kind: string;
  readonly routine: boolean;
  readonly protect: readonly string[];
  readonly command: string | null;
}

export async function runUndo(
  trial: UndoTrial,
  command: string,
): Promise<{ code: number | null; output: string }> {
  const args = [...command.split(' ').slice(1), '--yes'];
  const { code, stdout, stderr } = await runCli(args, trial.environment, null, 4 * PHASE_MS_MAX);
  return { code, output: `$ ${command}\n${stdout}${stderr}` };
}
