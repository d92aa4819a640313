import { expect, test } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { runUndo } from './tenant.ts';
import { startUndoTrial } from './undo-trial.ts';

test('an undo finds the latest deletion, leaves out an exception, and names the fields of an edit', async (context) => {
  const trial = await startUndoTrial(context, {
    encrypted: [],
    mediaType: 'vnd.kubernetes.protobuf',
    hasRoles: false,
  });
  const kubectl = (words: string): Promise<string> => trial.shell(`kubectl --namespace shop ${words}`);
  const undo = async (words: string): Promise<string> => {
    const { code, output } = await runUndo(trial, `etcd-mesos backup undo ${words}`);
    expect(code, output).toBe(0);
    return output;
  };

  await kubectl('create namespace shop');
  await kubectl('create configmap flags --from-literal colour=green');
  await kubectl('create secret generic db --from-literal password=old');
  await kubectl('create secret generic leaked --from-literal password=known');

  const to = await trial.archived();
  await kubectl(`patch secret db --patch '{"stringData":{"password":"new"}}'`);
  const key = `--encryption-provider-config ${trial.secrets}/encryption.key`;
  expect(await undo(`--object secret/shop/db --to ${to} --overwrite ${key}`)).toMatch(/^ +data\.password$/m);
  expect(await kubectl('get secret db -o jsonpath={.data.password}')).toBe(btoa('old'));

  await kubectl('delete configmap flags');
  expect(await undo('--object cm/shop/flags')).toContain('The latest deletion');
  expect(await kubectl('get configmap flags -o jsonpath={.data.colour}')).toBe('green');

  await kubectl('delete namespace shop --wait=false');
  await until(
    'the namespace to go',
    PHASE_MS_MAX,
    async () => (await kubectl('get ns shop --ignore-not-found')) === '',
  );
  await undo('-n shop --except secret/leaked');
  expect((await kubectl('get secrets -o name')).trim()).toBe('secret/db');
  expect(await kubectl('get configmap flags -o jsonpath={.data.colour}')).toBe('green');
});
