import { describe, expect, test } from 'vitest';
import { fallsShort } from '../../src/undo/check.ts';
import type { UndoReport } from '../../src/undo/ports.ts';
import { at, boundTo, encrypted, object, terminating } from './kube-values.ts';
import type { Changes } from './memory-cluster.ts';
import { ALL, below, shopWith, short, storyOf } from './shop.ts';

const CLAIM = 'persistentvolumeclaims/shop/data';
const VOLUME = 'persistentvolumes/disk';
const SNAPSHOT = 'snapshot.storage.k8s.io/volumesnapshots/shop/s';
const SET = 'statefulsets/shop/db';
const DEFINITION = 'apiextensions.k8s.io/customresourcedefinitions/widgets.example.com';
const DATABASE = {
  [VOLUME]: object('disk', [], boundTo('data')),
  [SET]: object('db'),
  [CLAIM]: object('data', ['StatefulSet/db'], { spec: { volumeName: 'disk' } }),
};
const ENCRYPTED = { [VOLUME]: encrypted('disk'), [CLAIM]: encrypted('data'), [SET]: object('db') };

function leftOutOf({ plan, done }: UndoReport): Record<string, string> {
  const causes = [...plan.leftOut, ...(done?.leftOut ?? [])];
  return Object.fromEntries(
    causes.map(([{ key }, cause]) => [short(key), short(Object.values(cause).map(String).join(' '))]),
  );
}

describe('the order of the writes', () => {
  test('a volume follows its claim, which goes with its owner, and the Namespace is last', async () => {
    const cluster = await shopWith(DATABASE);
    expect(fallsShort(await cluster.undo(ALL, { to: cluster.delete(ALL) }))).toBe(false);
    expect(storyOf(cluster)).toEqual([
      `+${SET} +${CLAIM}`,
      '2 s',
      `+${VOLUME}`,
      '2 s',
      '+namespaces/shop',
      '5 s',
    ]);
  });

  test('a pod follows its node and an owner that has an owner, and what a Namespace owns follows it', async () => {
    const cluster = await shopWith({
      'pods/shop/p': object('p', ['ReplicaSet/r'], { spec: { nodeName: 'n' } }),
      'replicasets/shop/r': object('r', ['Deployment/d']),
      'clusterroles/c': object('c', ['Namespace/shop']),
      'deployments/shop/d': object('d'),
      'minions/n': object('n'),
    });
    await cluster.undo(ALL, { to: cluster.delete(ALL) });
    expect(storyOf(cluster).filter((step) => step.startsWith('+'))).toEqual([
      '+deployments/shop/d +replicasets/shop/r +minions/n',
      '+pods/shop/p',
      '+namespaces/shop',
      '+clusterroles/c',
    ]);
  });

  test('a definition is never served without its objects, and a chain of them waits until the collector knows it', async () => {
    const cluster = await shopWith({
      [DEFINITION]: object('widgets'),
      'example.com/widgets/shop/a': object('a'),
      'example.com/widgets/shop/b': object('b', ['Widget/a']),
      'secrets/shop/c': object('c', ['Widget/b']),
    });
    await cluster.undo(ALL, { to: cluster.delete('widgets', 'secrets') });
    expect(storyOf(cluster)).toEqual([
      ...[`+example.com/widgets/shop/a +${DEFINITION}`, '2 s', '+example.com/widgets/shop/b'],
      ...['40 s', '+secrets/shop/c', '5 s'],
    ]);
  });

  test('an APIService follows the definitions of its group', async () => {
    const apiService = 'apiregistration.k8s.io/apiservices/v1.example.com';
    const cluster = await shopWith({ [DEFINITION]: object('widgets'), [apiService]: object('v1') });
    await cluster.undo(ALL, { to: cluster.delete('example.com') });
    expect(storyOf(cluster)).toEqual([`+${DEFINITION}`, '2 s', `+${apiService}`, '5 s']);
  });

  test('objects that own each other are written once each', async () => {
    const cluster = await shopWith({
      'secrets/shop/a': object('a', ['Secret/b']),
      'secrets/shop/b': object('b', ['Secret/a']),
      'secrets/shop/c': object('c', ['Secret/c']),
    });
    expect((await cluster.undo(ALL, { to: cluster.delete('secrets') })).done?.written).toBe(3);
  });

  test('the inverse removes the volume before its claim, and the Namespace before its content', async () => {
    const cluster = await shopWith(DATABASE);
    const { done } = await cluster.undo(ALL, { to: cluster.delete(ALL) });
    cluster.story.length = 0;
    await cluster.undo(ALL, { to: String(done?.inverse?.to), prune: true });
    expect(storyOf(cluster)).toEqual([`-${VOLUME}`, `-namespaces/shop -${CLAIM} -${SET}`]);
  });

  test.for([1, 2, 3])(
    'an undo that is killed after %i transactions is finished by the next',
    async (count) => {
      const cluster = await shopWith(DATABASE);
      const to = cluster.delete(ALL);
      const onProgress = () => {
        if (cluster.revision === BigInt(to) + 1n + BigInt(count)) throw new Error('killed');
      };
      expect((await cluster.undo(ALL, { to }, { onProgress })).done?.failure).not.toBeNull();
      cluster.change(below({ [CLAIM]: object('data', ['StatefulSet/db'], { status: 'Lost' }) }));
      expect(fallsShort(await cluster.undo(ALL, { to }))).toBe(false);
      expect(cluster.entries.size).toBe(5);
    },
  );
});

const service = (uid: string, clusterIP: string, nodePort = 0): string =>
  object(uid, [], { spec: { clusterIP, ports: [{ nodePort }] } });
const widget = object('w', [], { apiVersion: 'example.com/v1' });
const definition = (...names: string[]): string =>
  object('d', [], { spec: { versions: names.map((name) => ({ name })) } });
const content = (deletionPolicy: string): string =>
  object('c', [], {
    spec: { deletionPolicy, volumeSnapshotRef: { namespace: 'shop', name: 's', uid: 's' } },
  });

interface Case {
  readonly what: string;
  readonly past: Changes;
  /** The first key is deleted, and only it is selected. */
  readonly later?: Changes;
  readonly cause: string | undefined;
}

test.for<Case>([
  {
    what: 'a volume without its claim',
    past: DATABASE,
    later: { [CLAIM]: null },
    cause: `needs claim ${CLAIM} gone ${CLAIM}`,
  },
  {
    what: 'a volume whose claim went with its owner',
    past: DATABASE,
    later: { [CLAIM]: null, [SET]: null },
    cause: `needs claim ${CLAIM} gone ${SET}`,
  },
  {
    what: 'a volume whose claim was created again',
    past: DATABASE,
    later: { [CLAIM]: object('other') },
    cause: `needs claim ${CLAIM} different ${CLAIM}`,
  },
  {
    what: 'a volume whose claim is terminating',
    past: DATABASE,
    later: { [CLAIM]: terminating('data') },
    cause: `needs claim ${CLAIM} terminating ${CLAIM}`,
  },
  {
    what: 'a volume whose claim’s namespace is terminating',
    past: DATABASE,
    later: { 'namespaces/shop': terminating('shop') },
    cause: 'needs namespace namespaces/shop terminating namespaces/shop',
  },
  {
    what: 'a volume whose claim the garbage collector has yet to delete',
    past: DATABASE,
    later: { [SET]: object('db', ['ClusterRole/blue']) },
    cause: 'needs owner ClusterRole blue gone null',
  },
  {
    what: 'a volume whose claim is in a cycle of owners',
    past: DATABASE,
    later: { [SET]: object('db', ['PersistentVolumeClaim/data']) },
    cause: undefined,
  },
  { what: 'a volume with its claim', past: DATABASE, cause: undefined },
  {
    what: 'a retained volume',
    past: { [VOLUME]: object('disk', [], boundTo('data', 'data', 'Retain')) },
    cause: undefined,
  },
  {
    what: 'a reserved volume',
    past: { [VOLUME]: object('disk', [], boundTo('data', '')) },
    cause: undefined,
  },
  {
    what: 'a claim without its volume',
    past: { [CLAIM]: object('data', [], { spec: { volumeName: 'disk' } }) },
    cause: undefined,
  },
  {
    what: 'a snapshot’s content',
    past: { 'snapshot.storage.k8s.io/volumesnapshotcontents/c': content('Delete') },
    cause: `needs snapshot ${SNAPSHOT} gone null`,
  },
  {
    what: 'an encrypted content while any snapshot is gone',
    past: { 'snapshot.storage.k8s.io/volumesnapshotcontents/c': encrypted('c'), [SNAPSHOT]: encrypted('s') },
    later: { [SNAPSHOT]: null },
    cause: `needs unread ${SNAPSHOT} gone ${SNAPSHOT}`,
  },
  {
    what: 'a retained content',
    past: { 'snapshot.storage.k8s.io/volumesnapshotcontents/c': content('Retain') },
    cause: undefined,
  },
  {
    what: 'an owner that was gone already',
    past: { 'secrets/shop/a': object('a', ['ClusterRole/blue']) },
    cause: 'needs owner ClusterRole blue gone null',
  },
  {
    what: 'an owner of an aggregated server',
    past: { 'secrets/shop/a': object('a', ['example.com/v1 Widget/w']) },
    cause: undefined,
  },
  {
    what: 'a custom owner that was gone already',
    past: { 'secrets/shop/a': object('a', ['example.com/v1 Widget/w']), [DEFINITION]: definition('v1') },
    cause: 'needs owner Widget w gone null',
  },
  {
    what: 'one of two owners',
    past: { 'secrets/shop/a': object('a', ['ClusterRole/blue', 'StatefulSet/db']), [SET]: object('db') },
    cause: undefined,
  },
  {
    what: 'an encrypted owner',
    past: { 'configmaps/shop/a': object('a', ['Secret/s']), 'secrets/shop/s': encrypted('s') },
    later: { 'secrets/shop/s': encrypted('changed') },
    cause: undefined,
  },
  {
    what: 'a pod without its node',
    past: { 'pods/shop/p': object('p', [], { spec: { nodeName: 'n' } }), 'minions/n': object('n') },
    later: { 'minions/n': null },
    cause: 'needs node minions/n gone minions/n',
  },
  {
    what: 'a missing namespace',
    past: { 'secrets/shop/a': object('a') },
    later: { 'namespaces/shop': null },
    cause: 'needs namespace namespaces/shop gone namespaces/shop',
  },
  {
    what: 'a missing definition',
    past: { 'example.com/widgets/shop/w': widget, [DEFINITION]: definition('v1') },
    later: { [DEFINITION]: null },
    cause: `needs definition ${DEFINITION} gone ${DEFINITION}`,
  },
  {
    what: 'a retired version',
    past: { 'example.com/widgets/shop/w': widget, [DEFINITION]: definition('v1') },
    later: { [DEFINITION]: definition('v2') },
    cause: `needs definition ${DEFINITION} different ${DEFINITION}`,
  },
  {
    what: 'an object of an aggregated server',
    past: { 'example.com/widgets/shop/w': widget },
    cause: undefined,
  },
  {
    what: 'a cluster IP',
    past: { 'services/specs/shop/a': service('a', '10.0.0.9') },
    later: { 'services/specs/bank/b': service('b', '10.0.0.9') },
    cause: 'taken cluster IP 10.0.0.9 services/specs/bank/b',
  },
  {
    what: 'a node port',
    past: { 'services/specs/shop/a': service('a', '10.0.0.9', 30_009) },
    later: { 'services/specs/bank/b': service('b', '10.0.0.8', 30_009) },
    cause: 'taken node port 30009 services/specs/bank/b',
  },
  {
    what: 'two headless Services',
    past: { 'services/specs/shop/a': service('a', 'None'), 'services/specs/shop/b': service('b', 'None') },
    cause: undefined,
  },
  {
    what: 'a pod range',
    past: { 'minions/a': object('a', [], { spec: { podCIDR: '10.1.0.0/24' } }) },
    later: { 'minions/b': object('b', [], { spec: { podCIDRs: ['10.1.0.0/24'] } }) },
    cause: 'taken pod range 10.1.0.0/24 minions/b',
  },
  {
    what: 'a retired encryption key',
    past: { 'secrets/shop/a': encrypted('a', 'old') },
    later: { 'secrets/bank/b': encrypted('b', 'new') },
    cause: 'encryptionKey aescbc:v1:old',
  },
  {
    what: 'the last of its kind, after another kind has got a new key',
    past: { 'secrets/shop/a': encrypted('a', 'old'), 'configmaps/shop/b': encrypted('b', 'old') },
    later: { 'configmaps/shop/b': encrypted('b', 'new') },
    cause: 'encryptionKey aescbc:v1:old',
  },
  {
    what: 'the last of its kind, while another kind has always had its own key',
    past: { 'secrets/shop/a': encrypted('a', 'old'), 'configmaps/shop/b': encrypted('b', 'other') },
    cause: undefined,
  },
  {
    what: 'a plain value among encrypted ones',
    past: { 'secrets/shop/a': object('a') },
    later: { 'secrets/bank/b': encrypted('b') },
    cause: 'encryptionKey identity',
  },
  {
    what: 'an encryption key in use',
    past: {
      'secrets/shop/a': encrypted('a', 'old'),
      'secrets/shop/b': encrypted('b', 'new'),
      'secrets/shop/c': encrypted('c', 'old'),
    },
    cause: undefined,
  },
  {
    what: 'an encrypted volume whose claims all live',
    past: ENCRYPTED,
    later: { [CLAIM]: encrypted('lost') },
    cause: undefined,
  },
  {
    what: 'an encrypted volume while any claim is gone',
    past: ENCRYPTED,
    later: { [CLAIM]: null },
    cause: `needs unread ${CLAIM} gone ${CLAIM}`,
  },
  { what: 'another program’s key', past: { 'services/specs/bank/a': '10.0.0.9' }, cause: undefined },
])('$what: $cause', async ({ past, later = {}, cause }) => {
  const [path = ''] = Object.keys(past);
  const cluster = await shopWith(past);
  const to = cluster.change(below({ [path]: null, ...later }));
  const report = await cluster.undo(at(path), { to });
  expect(leftOutOf(report)[path]).toBe(cause);
  expect([cluster.entries.has(at(path)), fallsShort(report)]).toEqual([
    cause === undefined,
    cause !== undefined,
  ]);
});

test('what depends on an object is left out with it, and the advised cascade brings all of it back', async () => {
  const owned = {
    'namespaces/shop': object('shop', ['ClusterRole/blue']),
    'clusterroles/blue': object('blue'),
  };
  const cluster = await shopWith({ ...owned, ...DATABASE, 'clusterroles/other': object('other') });
  const to = cluster.delete(ALL);
  const scope = { kind: 'namespace', text: 'shop', etcdPrefix: undefined } as const;
  const cause = 'needs owner clusterroles/blue gone clusterroles/blue';
  expect(leftOutOf(await cluster.undo('', { scope, to }))).toEqual({
    'namespaces/shop': cause,
    [SET]: cause,
    [CLAIM]: cause,
  });
  const { done } = await cluster.undo(at('clusterroles/blue'), { to, cascade: true });
  expect([done?.written, cluster.entries.has(at('clusterroles/other'))]).toEqual([5, false]);
  await cluster.undo(at('clusterroles/blue'), { to: String(done?.inverse?.to), cascade: true, prune: true });
  expect([...cluster.entries.keys()]).toEqual(['/first']);
});

test('an operator can vouch for one encryption key', async () => {
  const cluster = await shopWith({
    'secrets/shop/a': encrypted('a', 'old'),
    'secrets/shop/b': encrypted('b', 'older'),
  });
  const to = cluster.change(
    below({ 'secrets/shop/a': null, 'secrets/shop/b': null, 'secrets/shop/c': encrypted('c') }),
  );
  const report = await cluster.undo(ALL, { to, encryptionKeys: ['aescbc:v1:old'] });
  expect(Object.keys(leftOutOf(report))).toEqual(['secrets/shop/b']);
});

test('an object that an earlier undo has put back counts as changed, not as created again', async () => {
  const cluster = await shopWith({ 'secrets/shop/a': object('a'), 'secrets/shop/b': object('b') });
  const to = cluster.delete('secrets');
  cluster.change(
    below({ 'secrets/shop/a': object('a', [], { data: {} }), 'secrets/shop/b': object('other') }),
  );
  const { treatments } = (await cluster.undo(ALL, { to })).plan;
  expect([treatments.get('changed')?.keys.join(), treatments.get('recreated')?.keys.join()]).toEqual([
    at('secrets/shop/a'),
    at('secrets/shop/b'),
  ]);
});

test.for([
  [ALL, at(VOLUME)],
  [SET, at(VOLUME)],
  ['nothing', undefined],
] as const)(
  'after the deletion of %s too, the garbage collector may still erase %s',
  async ([more, volume]) => {
    const cluster = await shopWith(DATABASE);
    const { plan } = await cluster.undo(ALL, { to: cluster.delete('persistentvolume', more) });
    expect(plan.remarks.get('ownerWasGone')?.keys.join()).toBe(volume);
  },
);

describe('what is removed', () => {
  test('a claim stays while its volume does, and so does its owner', async () => {
    const cluster = await shopWith({});
    const to = cluster.change(below({ ...DATABASE, 'secrets/shop/a': object('a') }));
    const scope = { kind: 'namespace', text: 'shop', etcdPrefix: undefined } as const;
    const cause = `needed claim ${VOLUME}`;
    expect(leftOutOf(await cluster.undo('', { scope, to, prune: true }))).toEqual({
      [CLAIM]: cause,
      [SET]: cause,
    });
    expect(storyOf(cluster)).toEqual(['-secrets/shop/a']);
    cluster.change(below({ [VOLUME]: object('disk', [], boundTo('data', 'data', 'Retain')) }));
    expect((await cluster.undo('', { scope, to, prune: true })).done?.written).toBe(2);
  });

  test('a claim stays if its volume has changed since the preview', async () => {
    const cluster = await shopWith({});
    const to = cluster.change(below(DATABASE));
    const { client } = cluster;
    const writeIf: typeof client.writeIf = async (...args) => {
      cluster.change(below({ [VOLUME]: DATABASE[VOLUME] }));
      return await client.writeIf(...args);
    };
    expect(fallsShort(await cluster.undo(ALL, { to, prune: true }, { client: { ...client, writeIf } }))).toBe(
      true,
    );
    expect(storyOf(cluster)).toEqual([]);
  });

  test.for([
    ['its own', { [VOLUME]: object('disk', [], boundTo('data', 'new')) }],
    ['another', { 'persistentvolumes/new': object('new', [], boundTo('data', 'new')) }],
  ] as const)(
    'a claim that was created again is not replaced while it has %s volume',
    async ([, volumes]) => {
      const cluster = await shopWith(DATABASE);
      const to = cluster.change(below({ [VOLUME]: null, [CLAIM]: object('new'), ...volumes }));
      expect(Object.keys(leftOutOf(await cluster.undo(ALL, { to, overwrite: true }))).sort()).toEqual([
        CLAIM,
        VOLUME,
      ]);
      expect(storyOf(cluster)).toEqual([]);
    },
  );

  test.for<readonly [string, Changes, Changes, string]>([
    [
      'owner',
      {},
      { 'clusterroles/a': object('a'), 'secrets/shop/s': object('s', ['ClusterRole/a']) },
      'secrets/shop/s',
    ],
    ['namespace', {}, { 'namespaces/new': object('new'), 'secrets/new/s': encrypted('s') }, 'secrets/new/s'],
    [
      'definition',
      { [DEFINITION]: definition('v0') },
      { [DEFINITION]: definition('v0', 'v1'), 'example.com/widgets/shop/w': widget },
      'example.com/widgets/shop/w',
    ],
    ['volume', {}, DATABASE, CLAIM],
    ['unread', {}, { [CLAIM]: object('data'), [VOLUME]: encrypted('disk') }, VOLUME],
    ['unread', {}, { [SET]: object('db'), [CLAIM]: encrypted('data') }, CLAIM],
  ])('a living object keeps its %s', async ([role, past, later, by]) => {
    const [path = ''] = Object.keys(later);
    const cluster = await shopWith(past);
    const report = await cluster.undo(at(path), {
      to: cluster.change(below(later)),
      overwrite: true,
      prune: true,
    });
    expect(leftOutOf(report)).toEqual({ [path]: `needed ${role} ${by}` });
  });

  test('an address is free once its Service is pruned', async () => {
    const cluster = await shopWith({ 'services/specs/shop/a': service('a', '10.0.0.9') });
    const to = cluster.change(
      below({ 'services/specs/shop/a': null, 'services/specs/shop/b': service('b', '10.0.0.9') }),
    );
    await cluster.undo(ALL, { to, prune: true });
    expect(storyOf(cluster)).toEqual(['-services/specs/shop/b', '+services/specs/shop/a', '5 s']);
  });

  test('a value that somebody has damaged is reverted', async () => {
    const cluster = await shopWith(DATABASE);
    await cluster.undo(ALL, { to: cluster.change(below({ [SET]: 'garbage' })), overwrite: true });
    expect(cluster.valueAt(at(SET))).toBe(DATABASE[SET]);
  });
});

describe('encrypted claims and volumes', () => {
  test('claims follow all that may own them, and volumes follow all claims', async () => {
    const cluster = await shopWith({ ...ENCRYPTED, 'secrets/shop/a': encrypted('a') });
    expect(fallsShort(await cluster.undo(ALL, { to: cluster.delete(ALL) }))).toBe(false);
    const writes = storyOf(cluster).filter((step) => step.startsWith('+'));
    expect(writes).toEqual(
      [SET, 'secrets/shop/a', CLAIM, VOLUME, 'namespaces/shop'].map((path) => `+${path}`),
    );
  });

  test.for([ENCRYPTED, { ...ENCRYPTED, [VOLUME]: DATABASE[VOLUME] }])(
    'a volume is left out if a possible owner of its claim stays away',
    async (objects) => {
      const cluster = await shopWith(objects);
      const report = await cluster.undo(at('persistentvolume'), {
        to: cluster.delete('persistentvolume', SET),
      });
      expect(leftOutOf(report)).toEqual({ [VOLUME]: `needs unread ${SET} gone ${SET}` });
    },
  );

  test('a volume says that it only may need an object that is left out', async () => {
    const web = 'services/specs/shop/web';
    const cluster = await shopWith({ ...ENCRYPTED, [web]: service('web', '10.0.0.9') });
    const to = cluster.delete('persistentvolume', web);
    cluster.change(below({ 'services/specs/bank/b': service('b', '10.0.0.9') }));
    expect(leftOutOf(await cluster.undo(ALL, { to }))[VOLUME]).toBe(`needs unread ${web} gone ${web}`);
  });

  test('a claim that an earlier undo has put back is recognised, and one that was created again is not', async () => {
    const cluster = await shopWith(ENCRYPTED);
    const to = cluster.delete('persistentvolume');
    cluster.change(below({ [CLAIM]: encrypted('another') }));
    expect(leftOutOf(await cluster.undo(ALL, { to }))).toEqual({
      [VOLUME]: `needs unread ${CLAIM} different ${CLAIM}`,
    });
    cluster.delete(CLAIM);
    await cluster.undo(at(CLAIM), { to });
    cluster.change(below({ [CLAIM]: encrypted('lost') }));
    expect((await cluster.undo(ALL, { to })).done?.written).toBe(1);
  });
});

describe('while others work', () => {
  test('a volume is left out if its claim was created again after the preview', async () => {
    const cluster = await shopWith(DATABASE);
    const confirm = async () => cluster.change(below({ [CLAIM]: object('other') })) !== '';
    const report = await cluster.undo(ALL, { to: cluster.delete('persistentvolume') }, { confirm });
    expect(leftOutOf(report)).toEqual({ [VOLUME]: `needs claim ${CLAIM} different ${CLAIM}` });
    expect([fallsShort(report), cluster.entries.has(at(VOLUME))]).toEqual([true, false]);
  });

  test('an address that was taken after the preview is not taken twice', async () => {
    const cluster = await shopWith({ 'services/specs/shop/a': service('a', '10.0.0.9') });
    const confirm = async () =>
      cluster.change(below({ 'services/specs/bank/b': service('b', '10.0.0.9') })) !== '';
    const report = await cluster.undo(ALL, { to: cluster.delete('services') }, { confirm });
    expect([fallsShort(report), report.done?.written]).toEqual([true, 0]);
  });

  test.for([null, terminating('data')])(
    'a claim that goes again is reported, and its volume stays out',
    async (value) => {
      const cluster = await shopWith(DATABASE);
      cluster.onPause = () => cluster.entries.has(at(CLAIM)) && cluster.change(below({ [CLAIM]: value }));
      const report = await cluster.undo(ALL, { to: cluster.delete('persistentvolume') });
      expect([report.done?.deletedAgain, Object.keys(leftOutOf(report))]).toEqual([[at(CLAIM)], [VOLUME]]);
    },
  );

  test('an object that is deleted again fails the undo, and one that is skipped does not', async () => {
    const cluster = await shopWith({
      'secrets/shop/a': object('a'),
      'secrets/shop/b': terminating('b'),
      'secrets/shop/c': object('c'),
    });
    const to = cluster.change(
      below({ 'secrets/shop/a': null, 'secrets/shop/b': null, 'secrets/shop/c': object('new') }),
    );
    cluster.onPause = () => cluster.delete('secrets/shop/a');
    expect(fallsShort(await cluster.undo(ALL, { to }))).toBe(true);
    cluster.onPause = () => undefined;
    expect(fallsShort(await cluster.undo(ALL, { to }))).toBe(false);
  });
});
