import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';
import { make, read } from './random-cluster.ts';
import {
  type Located,
  makeTenant,
  proposals,
  removeFinalizers,
  runUndo,
  stateOf,
  type Tenant,
} from './tenant.ts';
import { startUndoTrial, type UndoTrial } from './undo-trial.ts';

/** So many that the namespace controller's pass can be caught while it deletes them. */
const FILLERS = 150;

test('the deletion of a namespace is stopped with a claim that is marked, and in the middle of a pass', async (context) => {
  const trial = await startUndoTrial(context, {
    encrypted: [],
    mediaType: 'vnd.kubernetes.protobuf',
    hasRoles: false,
  });
  await withMarkedClaim(trial);
  await duringPass(trial);
});

/** The operator ignores the advice to retain the volume. */
async function withMarkedClaim(trial: UndoTrial): Promise<void> {
  const { api } = trial;
  const tenant = await makeTenant(trial, 'marked', true);
  const before = await statesOf(api, tenant);
  const from = await trial.archived();

  await api.json('DELETE', tenant.namespace.path);
  await until('the claim to be marked', PHASE_MS_MAX, () => isMarked(api, tenant.claim));
  const { summary, patches, undos } = await proposals(trial, tenant, from);
  expect([patches.length, undos.length], summary).toEqual([1, 1]);

  const { code, output } = await runUndo(trial, undos[0] ?? '');
  expect(code, output).toBe(0);
  expect(output).toMatch(/^.*\nFIRST .*\n {2}kubectl patch persistentvolume marked-data /);

  await removeFinalizers(api, tenant.claim);
  expect(await statesOf(api, tenant)).toEqual(before);
  expect(existsSync(tenant.volume.file)).toBe(true);
}

async function duringPass(trial: UndoTrial): Promise<void> {
  const { api } = trial;
  const tenant = await makeTenant(trial, 'pass');
  await removeFinalizers(api, tenant.held);
  for (let count = 0; count < FILLERS; count += 1) await make(api, 'ConfigMap', `pass/filler-${count}`);
  const countMaps = (): Promise<number> => trial.etcd3.getAll().prefix('/registry/configmaps/pass/').count();
  const maps = await countMaps();
  const before = await statesOf(api, tenant);
  const from = await trial.archived();

  const signal = (name: NodeJS.Signals): void => {
    for (const pid of trial.pids('kube-controller-manager')) process.kill(pid, name);
  };
  const watcher = await trial.etcd3.watch().prefix('/registry/configmaps/pass/').create();
  const passBegins = new Promise((resolve) => watcher.once('delete', resolve));
  await api.json('DELETE', tenant.namespace.path);
  await passBegins;
  signal('SIGSTOP');
  await watcher.cancel();

  const { summary, patches, undos } = await proposals(trial, tenant, from);
  for (const patch of patches) await trial.shell(patch);
  // The pass takes the kinds in a random order, so it may have deleted the claim already. Then the controller may
  // have begun to erase the volume, and goes on whatever the policy is now.
  const hasClaim = (await read(api, tenant.claim.path)) !== null;
  const undoing = runUndo(trial, undos[0] ?? expect.unreachable(summary));
  await until('the mark to be removed', PHASE_MS_MAX, async () => !(await isMarked(api, tenant.namespace)));
  signal('SIGCONT');

  const { code, output } = await undoing;
  console.log(summary, output);
  expect(code, output).toBe(0);
  // The state of the Namespace includes its finalizer, which the pass removes when it ends.
  expect(await statesOf(api, tenant)).toEqual(before);
  expect(await countMaps()).toBe(maps);
  if (hasClaim) expect(existsSync(tenant.volume.file)).toBe(true);
}

async function isMarked(api: KubeClient, { path }: Located): Promise<boolean> {
  return (await read(api, path))?.metadata.deletionTimestamp !== undefined;
}

async function statesOf(api: KubeClient, tenant: Tenant): Promise<unknown[]> {
  const { namespace, held, claim, deployment, settings } = tenant;
  return await Promise.all(
    [namespace, held, claim, deployment, ...settings].map((each) => stateOf(api, each)),
  );
}
