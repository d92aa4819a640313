import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import type { KubeClient } from './kube-client.ts';
import { runUndo } from './tenant.ts';
import { startUndoTrial } from './undo-trial.ts';

/* K3s names a key after the time of its rotation. */

const EARLY = 'key-2027-01-05T11:02:10Z';
const LATE = 'key-2027-01-05T11:40:00Z';
const PROVIDERS = { secrets: 'aescbc', configmaps: 'secretbox', podtemplates: 'aesgcm' };
const SECRETS = new Map([EARLY, LATE].map((name) => [name, randomBytes(32).toString('base64')]));
/** So many that the ciphertext of some is likely to look like more of the name. */
const OBJECTS = 400;
const SHOP = '/api/v1/namespaces/shop';
/** The other two kinds ignore it. */
const TEMPLATE = { spec: { containers: [{ name: 'main', image: 'main' }] } };

interface Stored {
  readonly metadata: { readonly namespace: string; readonly name: string };
}

/** The first key encrypts. */
function encryptionWith(...names: readonly string[]): object[] {
  const keys = names.map((name) => ({ name, secret: SECRETS.get(name) }));
  return Object.entries(PROVIDERS).map(([resource, provider]) => ({
    resources: [resource],
    providers: [{ [provider]: { keys } }, { identity: {} }],
  }));
}

async function create(api: KubeClient, resource: string, name: string): Promise<void> {
  await api.json('POST', `${SHOP}/${resource}`, {
    metadata: { name, labels: { test: 'keys' } },
    template: TEMPLATE,
  });
}

async function count(api: KubeClient, resource: string): Promise<number> {
  return (await api.json<{ items: object[] }>('GET', `${SHOP}/${resource}?labelSelector=test`)).items.length;
}

test('an undo and a restore tell apart the keys of one hour, whatever follows their names', async (context) => {
  const trial = await startUndoTrial(context, {
    encrypted: ['limitranges'],
    mediaType: 'json',
    hasRoles: false,
  });
  const resources = Object.keys(PROVIDERS);
  const deleteAll = async (api: KubeClient): Promise<string> => {
    const before = await trial.archived();
    for (const resource of resources) await api.json('DELETE', `${SHOP}/${resource}?labelSelector=test`);
    await trial.archived();
    return before;
  };

  let api = await trial.restartWith(encryptionWith(EARLY));
  await api.json('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  for (let number = 0; number < OBJECTS; number += 1)
    await Promise.all(resources.map((resource) => create(api, resource, `object-${number}`)));

  const unrotated = await runUndo(
    trial,
    `etcd-mesos backup undo --namespace shop --to ${await deleteAll(api)}`,
  );
  expect(unrotated.code, unrotated.output).toBe(0);
  const to = await deleteAll(api);

  api = await trial.restartWith(encryptionWith(LATE, EARLY));
  for (const resource of resources) {
    await api.json('POST', `${SHOP}/${resource}`, { metadata: { name: 'later' }, template: TEMPLATE });
    const { items } = await api.json<{ items: Stored[] }>('GET', `/api/v1/${resource}`);
    for (const item of items)
      await api.json(
        'PUT',
        `/api/v1/namespaces/${item.metadata.namespace}/${resource}/${item.metadata.name}`,
        item,
      );
  }
  await trial.archived();

  const retired = Object.values(PROVIDERS)
    .map((provider) => `${provider}:v1:${EARLY}`)
    .sort();
  const restore = await runCli(
    ['restore', '--into-cluster', '--to', to],
    trial.environment,
    null,
    PHASE_MS_MAX,
  );
  expect(keysIn(restore.stdout), restore.stderr).toEqual(retired);

  const command = `etcd-mesos backup undo --namespace shop --to ${to}`;
  const refused = await runUndo(trial, command);
  expect([refused.code, keysIn(refused.output)]).toEqual([1, retired]);
  for (const resource of resources) expect(await count(api, resource)).toBe(0);

  const vouched = await runUndo(trial, `${command} --apiserver-has-key ${retired.join(',')}`);
  expect(vouched.code, vouched.output).toBe(0);
  for (const resource of resources) expect(await count(api, resource)).toBe(OBJECTS);
});

function keysIn(text: string): string[] {
  return [...new Set(text.match(/\w+:v1:\S*[^\s.,]/g))].sort();
}
