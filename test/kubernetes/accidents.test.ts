import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';
import { make, read } from './random-cluster.ts';
import {
  installRelease,
  type Located,
  makeTenant,
  proposals,
  removeFinalizers,
  runUndo,
  stateOf,
  type Tenant,
  update,
  useClaim,
} from './tenant.ts';
import { namesObject, WRITTEN_LISTS } from './undo-output.ts';
import { startUndoTrial, type UndoTrial } from './undo-trial.ts';

/*
 * Random accidents in a busy cluster, several at a time. The operator runs what the summary proposes, and nothing else.
 * The oracle is what Kubernetes' API showed before each deletion.
 */

const ACCIDENTS = ['objects', 'namespace', 'helm', 'finalizer', 'claim', 'definition'] as const;
const ENCRYPTED = [['secrets'], ['secrets', 'configmaps', '*.ACCIDENT', 'persistentvolumeclaims'], ['*.*']];
/** The time for which short-lived objects come and go before the accident. The newest victim is as old. */
const BUSY_MS = 12_000;
/** Controllers act on what has come back within this time. */
const OBSERVE_MS = 8_000;

test.for([false, true])(
  `SEED=${SEED}: each object is back as it was, or named; encrypted: %s`,
  async (isEncrypted, context) => {
    skipWithout(context, 'helm');
    const random = createChance(SEED).stream(`cluster ${isEncrypted}`);
    const names = ACCIDENTS.map((accident) => `${accident}-${SEED}`);
    const resources = isEncrypted ? random.pick(ENCRYPTED) : [];
    const encrypted = resources.flatMap((each) =>
      each === '*.ACCIDENT' ? names.map((name) => `*.${name}.example.com`) : each,
    );
    const mediaType = random.pick(['vnd.kubernetes.protobuf', 'json']);

    const trial = await startUndoTrial(context, { encrypted, mediaType, hasRoles: false });
    await make(trial.api, 'Node', 'worker');
    console.log(`${mediaType}, encrypted: ${resources.join(', ')}`);

    const runs = ACCIDENTS.map((accident) => {
      const own = createChance(SEED).stream(`${accident} ${isEncrypted}`);
      return runAccident(trial, accident, own, resources);
    });
    const failures = (await Promise.allSettled(runs)).flatMap((run) =>
      run.status === 'rejected' ? [String(run.reason)] : [],
    );
    expect(failures).toEqual([]);
  },
);

interface Scene {
  readonly trial: UndoTrial;
  readonly tenant: Tenant;
  readonly random: RandomStream;
  readonly release: Awaited<ReturnType<typeof installRelease>>;
  /** Whether the operator comes only after the finalizers and pods have let the deletion end. */
  readonly isLate: boolean;
  readonly stopPod: () => Promise<unknown>;
  /** Notes the objects as they are now, as those that are to come back. */
  remember(...objects: readonly Located[]): Promise<void>;
}

async function runAccident(
  trial: UndoTrial,
  accident: (typeof ACCIDENTS)[number],
  random: RandomStream,
  encrypted: readonly string[],
): Promise<void> {
  const { api } = trial;
  const tenant = await makeTenant(trial, `${accident}-${SEED}`);
  const release = await installRelease(trial, tenant);
  const stopPod = await useClaim(api, tenant);
  const bystander = await make(api, 'ConfigMap', `default/beside-${tenant.name}`);
  const from = await trial.archived();

  const list = random.pick([tenant.gadgets, `/api/v1/namespaces/${tenant.name}/configmaps`]);
  const stopChurn = runUntilStopped((signal) => churn(api, tenant, list, bystander, signal));
  try {
    await clock.sleep(BUSY_MS / 4);
    tenant.settings.push(
      await make(api, 'Secret', `${tenant.name}/recent`, { stringData: { value: 'new' } }),
    );
    for (const setting of tenant.settings) {
      await edit(api, setting);
      await clock.sleep(BUSY_MS / tenant.settings.length);
    }

    const expected = new Map<Located, object | null>();
    const remember: Scene['remember'] = async (...objects) => {
      for (const object of objects) expected.set(object, await stateOf(api, object));
    };
    // Nothing shows that an encrypted claim or object is marked, so only its deletion can be proposed.
    const isHidden =
      encrypted.some((each) => each !== 'secrets') && ['claim', 'finalizer', 'definition'].includes(accident);
    const isLate = isHidden || random.chance(0.4);
    await HAPPEN[accident]({ trial, tenant, random, release, isLate, stopPod, remember });

    const { summary, patches, undos } = await proposals(trial, tenant, from);
    const hadData = existsSync(tenant.volume.file);
    let output = `${accident}, late: ${isLate}\n${summary}\n`;
    for (const patch of patches) await trial.shell(patch);
    for (const command of undos) output += (await runUndo(trial, command)).output;
    console.log(output);

    if (accident === 'namespace' || accident === 'claim') await stopPod();
    await clock.sleep(OBSERVE_MS);
    if (!isLate)
      expect([hadData, existsSync(tenant.volume.file)], `the data of ${accident}`).toEqual([true, true]);

    for (const [object, state] of expected) {
      const now = await stateOf(api, object);
      if (isDeepStrictEqual(now, state)) continue;
      // Only a value that cannot be read is an excuse.
      const isNamed = encrypted.length > 0 && namesObject(warnings(output), object.key);
      expect(isNamed, `${object.key} was ${JSON.stringify(state)}, and is ${JSON.stringify(now)}`).toBe(true);
    }
    if (accident === 'helm') await trial.shell(release.upgrade);
    if (accident !== 'namespace' && accident !== 'definition')
      expect(putBack(output), accident).not.toContain('/short-');
  } finally {
    await stopChurn();
  }
}

const HAPPEN: Readonly<Record<(typeof ACCIDENTS)[number], (scene: Scene) => Promise<void>>> = {
  async objects({ trial: { api }, tenant, random, remember }) {
    for (const object of random.shuffle([...tenant.settings, tenant.deployment])) {
      if (object !== tenant.deployment && random.chance(0.4)) await edit(api, object);
      await remember(object);
      await api.json('DELETE', object.path);
      await clock.sleep(random.between(0, 2_000));
    }
  },

  async namespace({ trial: { api }, tenant, random, release, isLate, stopPod, remember }) {
    const { namespace, held, claim, deployment, settings } = tenant;
    await remember(namespace, held, claim, deployment, ...settings, ...release.objects);
    await api.json('DELETE', namespace.path);
    if (!isLate) return await clock.sleep(random.between(0, 9_000));

    await stopPod();
    await releaseWhenMarked(api, held);
    await awaitGone(api, namespace);
  },

  async helm({ trial, tenant, release, remember }) {
    await remember(...release.objects);
    await trial.shell(`helm uninstall shop --namespace ${tenant.name}`);
  },

  async finalizer({ trial: { api }, tenant: { held }, random, isLate, remember }) {
    await remember(held);
    await api.json('DELETE', held.path);
    await clock.sleep(random.between(0, 5_000));
    if (isLate) await releaseWhenMarked(api, held);
  },

  async claim({ trial: { api }, tenant: { claim }, isLate, stopPod, remember }) {
    await remember(claim);
    await api.json('DELETE', claim.path);
    if (!isLate) return;

    await stopPod();
    await awaitGone(api, claim);
  },

  async definition({ trial: { api }, tenant: { definition, held }, random, isLate, remember }) {
    await remember(definition, held);
    await api.json('DELETE', definition.path);
    if (!isLate) return await clock.sleep(random.between(0, 3_000));

    await releaseWhenMarked(api, held);
    await awaitGone(api, definition);
  },
};

/** Creates and deletes short-lived objects, and edits another. Both may be refused during the accident. */
async function churn(
  api: KubeClient,
  tenant: Tenant,
  list: string,
  bystander: Located,
  signal: AbortSignal,
): Promise<void> {
  const kind = list === tenant.gadgets ? { apiVersion: `${tenant.name}.example.com/v1`, kind: 'Gadget' } : {};
  for (let count = 0; !signal.aborted; count += 1) {
    await api.request('POST', list, { ...kind, metadata: { name: `short-${count}` } });
    await edit(api, bystander);
    await api.request('DELETE', `${list}/short-${count}`);
    await clock.sleep(1_000, signal);
  }
}

async function edit(api: KubeClient, object: Located): Promise<void> {
  await update(api, object, (old) => ({ ...old, data: { value: btoa(old.metadata.resourceVersion) } }));
}

async function releaseWhenMarked(api: KubeClient, object: Located): Promise<void> {
  const isMarked = async (): Promise<boolean> =>
    (await read(api, object.path))?.metadata.deletionTimestamp !== undefined;
  await until(`${object.key} to be marked`, PHASE_MS_MAX, isMarked);
  await removeFinalizers(api, object);
}

async function awaitGone(api: KubeClient, { key, path }: Located): Promise<void> {
  await until(`${key} to be gone`, 2 * PHASE_MS_MAX, async () => (await read(api, path)) === null);
}

const putBack = (output: string): string => output.match(WRITTEN_LISTS)?.join('') ?? '';
/** A list of what will be written is no warning. */
const warnings = (output: string): string => output.replace(WRITTEN_LISTS, '');
