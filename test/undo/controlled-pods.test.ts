import { describe, expect, test } from 'vitest';
import { fallsShort } from '../../src/undo/check.ts';
import type { UndoReport } from '../../src/undo/ports.ts';
import { at, boundTo, encrypted, object, terminating } from './kube-values.ts';
import { ALL, below, objectScope, shopWith, short, storyOf } from './shop.ts';

const POD = 'pods/shop/web-1-x';
const SCRATCH = 'persistentvolumeclaims/shop/web-1-x-scratch';
const WEB = {
  'deployments/shop/web': object('web'),
  'replicasets/shop/web-1': object('web-1', ['apps/v1 Deployment/web']),
  [POD]: object('web-1-x', ['apps/v1 ReplicaSet/web-1']),
};
const WITH_SCRATCH = {
  ...WEB,
  [SCRATCH]: object('scratch', ['Pod/web-1-x']),
  'resourceclaims/shop/web-1-x-gpu-abcde': object('gpu', ['Pod/web-1-x']),
  'persistentvolumes/scratch': object('disk', [], boundTo('web-1-x-scratch', 'scratch')),
};
const SET = 'statefulsets/shop/db';
const DATA = 'persistentvolumeclaims/shop/data-db-0';

const keysOf = ({ plan }: UndoReport, treatment: 'controlled' | 'bringBack' | 'prune'): string[] =>
  plan.treatments.get(treatment)?.keys.map((key) => short(String(key))) ?? [];

test.for([
  ['apps/v1 ReplicaSet/o', 'replicasets/shop/o', false],
  ['ReplicationController/o', 'controllers/shop/o', false],
  ['apps/v1 StatefulSet/o', 'statefulsets/shop/o', false],
  ['apps/v1 DaemonSet/o', 'daemonsets/shop/o', false],
  ['batch/v1 Job/o', 'jobs/shop/o', false],
  ['Node/o', 'minions/o', false],
  ['apps.kruise.io/v1 StatefulSet/o', 'apps.kruise.io/statefulsets/shop/o', true],
  [null, 'secrets/shop/o', true],
] as const)(
  'a pod that %s owns comes back only if no controller makes it anew',
  async ([owner, path, isBack]) => {
    const cluster = await shopWith({
      [path]: object('o'),
      [POD]: object('p', owner === null ? [] : [owner]),
    });
    const report = await cluster.undo(ALL, { to: cluster.delete(path, POD) });
    expect([cluster.entries.has(at(path)), cluster.entries.has(at(POD)), fallsShort(report)]).toEqual([
      true,
      isBack,
      false,
    ]);
  },
);

test('what was made for a controlled pod stays away with it, and that is no failure', async () => {
  const cluster = await shopWith(WITH_SCRATCH);
  const report = await cluster.undo(ALL, { to: cluster.delete('web', 'scratch') });
  expect(keysOf(report, 'bringBack')).toEqual(['deployments/shop/web', 'replicasets/shop/web-1']);
  expect([keysOf(report, 'controlled').length, fallsShort(report)]).toEqual([4, false]);
});

test('the ephemeral claim and volume of a pod that still runs come back', async () => {
  const cluster = await shopWith(WITH_SCRATCH);
  const report = await cluster.undo(ALL, { to: cluster.delete('scratch') });
  expect(keysOf(report, 'bringBack')).toEqual([SCRATCH, 'persistentvolumes/scratch']);
});

test('the deletion of an ephemeral claim is not stopped', async () => {
  const cluster = await shopWith(WITH_SCRATCH);
  const to = cluster.change(below({ [POD]: null, [SCRATCH]: terminating('scratch', ['Pod/web-1-x']) }));
  const report = await cluster.undo(ALL, { to, beforeDeletion: true });
  expect([storyOf(cluster), fallsShort(report)]).toEqual([[], false]);
});

test.for([{ kind: 'key', text: at(POD), etcdPrefix: undefined } as const, objectScope('po/shop/web-1-x')])(
  'a pod comes back if the operator names its $kind',
  async (scope) => {
    const cluster = await shopWith(WEB);
    await cluster.undo('', { scope, to: cluster.delete(POD) });
    expect(cluster.entries.has(at(POD))).toBe(true);
  },
);

test('a controlled pod is neither overwritten nor pruned while its owner stays', async () => {
  const cluster = await shopWith(WEB);
  const to = cluster.change(
    below({
      [POD]: object('other', ['apps/v1 ReplicaSet/web-1']),
      'pods/shop/web-1-y': object('web-1-y', ['apps/v1 ReplicaSet/web-1']),
      'persistentvolumeclaims/shop/web-1-y-scratch': object('scratch', ['Pod/web-1-y']),
      'persistentvolumes/scratch': object('disk', [], boundTo('web-1-y-scratch', 'scratch')),
    }),
  );
  cluster.change(
    below({
      'persistentvolumeclaims/shop/web-1-y-scratch': object('scratch', ['Pod/web-1-y'], {
        spec: { volumeName: 'scratch' },
      }),
    }),
  );
  const report = await cluster.undo(ALL, { to, overwrite: true, prune: true });
  expect([storyOf(cluster), keysOf(report, 'controlled').length, fallsShort(report)]).toEqual([[], 4, false]);
});

test('neither an adopted pod nor an EndpointSlice is overwritten', async () => {
  const slice = (address: string): string =>
    object('slice', ['Service/web'], { endpoints: [{ addresses: [address] }] });
  const path = 'endpointslices/shop/web-x';
  const cluster = await shopWith({
    ...WEB,
    'services/specs/shop/web': object('web'),
    [path]: slice('old'),
    [POD]: object('web-1-x'),
  });

  const to = cluster.change(below({ [POD]: WEB[POD], [path]: slice('new') }));
  expect(keysOf(await cluster.undo(ALL, { to, overwrite: true }), 'controlled')).toEqual([path, POD]);
});

test('an EndpointSlice that its controller replaces is no failure', async () => {
  const cluster = await shopWith({
    'services/specs/shop/web': object('web'),
    'endpointslices/shop/web-x': object('slice', ['Service/web']),
  });
  cluster.onPause = () => cluster.delete('endpointslices');

  const report = await cluster.undo(ALL, { to: cluster.delete('web') });
  expect([report.done?.written, fallsShort(report)]).toEqual([2, false]);
});

test('a controlled pod is pruned with its owner', async () => {
  const cluster = await shopWith({});
  const report = await cluster.undo(ALL, { to: cluster.change(below(WEB)), prune: true });
  expect(keysOf(report, 'prune').sort()).toEqual(Object.keys(WEB).sort());
});

test('an encrypted pod is controlled if its name begins with a controller’s, even one that is not selected', async () => {
  const long = 'a'.repeat(60);
  const cluster = await shopWith({
    'replicasets/shop/web-1': encrypted('set'),
    [`jobs/shop/${long}`]: encrypted('job'),
    [POD]: encrypted('pod'),
    [`pods/shop/${long.slice(0, 58)}bcdfg`]: encrypted('cut'),
    'pods/shop/web-10': encrypted('bare'),
    [SCRATCH]: encrypted('scratch'),
  });
  const report = await cluster.undo(at('p'), { to: cluster.delete('pods', 'scratch') });
  expect([keysOf(report, 'bringBack'), fallsShort(report)]).toEqual([['pods/shop/web-10'], false]);
});

describe('a StatefulSet’s claim', () => {
  test.for([[], ['apps/v1 StatefulSet/db'], ['Pod/db-0']])(
    'comes back before the set, if its owners were [%s]',
    async (owners) => {
      const cluster = await shopWith({
        'clusterroles/operator': object('operator'),
        [SET]: object('db', ['ClusterRole/operator']),
        'pods/shop/db-0': object('db-0', ['apps/v1 StatefulSet/db']),
        [DATA]: object('data', owners),
      });
      const report = await cluster.undo(ALL, { to: cluster.delete('db', 'operator') });

      const story = storyOf(cluster).join(' ');
      expect(story).toMatch(new RegExp(`${DATA}.*${SET}`));
      expect([cluster.valueAt(at(DATA))?.includes('"kind"'), fallsShort(report)]).toEqual([false, false]);
    },
  );

  test('shares a transaction with the set if it is encrypted, because the set may own it', async () => {
    const cluster = await shopWith({
      [SET]: object('db'),
      'persistentvolumeclaims/shop/other': encrypted('other'),
      [DATA]: encrypted('data'),
    });
    await cluster.undo(ALL, { to: cluster.delete('db', 'other') });
    expect(storyOf(cluster)[0]).toContain(`+${SET} +${DATA}`);
  });
});

test('the plan names what will run again, and nothing that had finished', async () => {
  const complete = { status: { conditions: [{ type: 'Complete', status: 'True' }] } };
  const cluster = await shopWith({
    'jobs/shop/running': object('running', [], { status: { active: 1 } }),
    'jobs/shop/complete': object('complete', [], complete),
    'jobs/shop/suspended': object('suspended', [], { spec: { suspend: true } }),
    'cronjobs/shop/nightly': object('nightly'),
    'pods/shop/bare': object('bare', [], { status: { phase: 'Running' } }),
    'pods/shop/done': object('done', [], { status: { phase: 'Succeeded' } }),
  });
  const { plan } = await cluster.undo(ALL, { to: cluster.delete('jobs', 'pods') });

  const remarks = [...plan.remarks].map(([remark, { keys }]) => `${remark} ${short(keys.join())}`);
  expect([plan.count, remarks.sort()]).toEqual([
    6,
    ['catchesUp cronjobs/shop/nightly', 'runsAgain jobs/shop/running,pods/shop/bare'],
  ]);
});
