import { expect, test } from 'vitest';
import { selectionOf } from '../../src/undo/history/selection.ts';
import { keyText, parseObjectName } from '../../src/undo/kubernetes/names.ts';
import { at, object } from './kube-values.ts';
import { below, objectScope, shopWith, storyOf } from './shop.ts';

function selects(text: string, path: string): boolean {
  const names = [parseObjectName(text) ?? expect.unreachable(text)];
  return selectionOf({ kind: 'object', names, etcdPrefix: '/registry' }).has(Buffer.from(at(path)));
}

test.for([
  ['deployments/shop/web', 'deployment shop/web', 'deploy/shop/web', 'Deployment.v1.apps/shop/web'],
  ['services/specs/shop/web', 'service shop/web', 'svc/shop/web', 'services/shop/web'],
  ['services/endpoints/shop/web', 'endpoints shop/web', 'ep/shop/web'],
  ['ingress/shop/web', 'ingress shop/web', 'ingresses.networking.k8s.io/shop/web'],
  ['networkpolicies/shop/web', 'networkpolicy shop/web', 'netpol/shop/web'],
  ['minions/n1', 'node n1', 'no/n1'],
  ['namespaces/shop', 'namespace shop', 'ns/shop'],
  ['clusterroles/system:a', 'clusterrole system:a', 'clusterrole.rbac.authorization.k8s.io/system:a'],
  ['apiextensions.k8s.io/customresourcedefinitions/a.b.io', 'customresourcedefinition a.b.io', 'crds/a.b.io'],
  [
    'example.com/policies/shop/p',
    'policies.example.com shop/p',
    'policy/shop/p',
    'Policy.v1.example.com/shop/p',
  ],
  [
    'serving.knative.dev/services/shop/s',
    'services.serving.knative.dev shop/s',
    'service.serving.knative.dev/shop/s',
  ],
  ['cluster.x-k8s.io/machines/shop/m', 'machines.cluster.x-k8s.io shop/m', 'machine/shop/m'],
])('%s is shown as %s, which selects it again', ([path = '', shown = '', ...others]) => {
  expect(keyText(at(path), ['/registry'])).toBe(shown);
  expect([shown, ...others].filter((text) => !selects(text, path))).toEqual([]);
});

test.for([
  ['service/shop/s', 'serving.knative.dev/services/shop/s'],
  ['deployment/shop/web', 'deployments/bank/web'],
  ['deployment/shop/web', 'deployments/shop/web-2'],
  ['policy.example.org/shop/p', 'example.com/policies/shop/p'],
])('%s does not select %s', ([text = '', path = '']) => {
  expect(selects(text, path)).toBe(false);
});

test('a key that kubectl has no name for is shown as it is', () => {
  expect(keyText(at('ranges/serviceips'), ['/registry'])).toBe(at('ranges/serviceips'));
});

const SHOP = {
  'deployments/shop/web': object('web'),
  'replicasets/shop/web-1': object('web-1', ['apps/v1 Deployment/web']),
  'services/specs/shop/web': object('service'),
  'services/endpoints/shop/web': object('endpoints'),
  'secrets/shop/web': object('secret'),
};

test('objects come back with what they own, and with nothing else', async () => {
  const cluster = await shopWith(SHOP);
  const scope = objectScope('deploy/shop/web', 'svc/shop/web', 'cm/shop/typo');
  const { unknownNames } = await cluster.undo('', { scope, to: cluster.delete('web') });

  expect(Object.keys(SHOP).filter((path) => !cluster.entries.has(at(path)))).toEqual(['secrets/shop/web']);
  expect(unknownNames).toMatchObject([{ name: 'typo' }]);
});

test('an undo of objects that did not exist is refused', async () => {
  const cluster = await shopWith(SHOP);
  const undo = cluster.undo('', { scope: objectScope('deploymnet/shop/web'), to: cluster.delete('web') });
  await expect(undo).rejects.toThrow('there was no deploymnet shop/web at revision');
  await expect(undo).rejects.toMatchObject({
    hint: expect.toSatisfy((hint) => JSON.stringify(hint).includes('not a short one')) as unknown,
  });
});

test('reverting an object leaves what it owns to the controller', async () => {
  const cluster = await shopWith(SHOP);
  const to = cluster.change(
    below({
      'deployments/shop/web': object('web', [], { spec: { replicas: 0 } }),
      'replicasets/shop/web-1': object('web-1', ['apps/v1 Deployment/web'], { spec: { replicas: 0 } }),
    }),
  );
  await cluster.undo('', { scope: objectScope('deploy/shop/web'), to, overwrite: true });
  expect(storyOf(cluster)).toEqual(['+deployments/shop/web', '5 s']);
});
