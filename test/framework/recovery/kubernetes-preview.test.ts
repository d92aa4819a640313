import { expect, test } from 'vitest';
import type { Place } from '../../../src/archiving/places.ts';
import { encryptionWarnings } from '../../../src/cli/recovery/kubernetes-advice.ts';
import { resolveRestore } from '../../../src/framework/recovery/archive-queries.ts';
import type { PreviewPlaces } from '../../../src/framework/recovery/kubernetes-preview.ts';
import type { KubernetesPreview } from '../../../src/protocol/api/recoveries.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import { encrypted, object } from '../../undo/kube-values.ts';
import { type Changes, MemoryCluster } from '../../undo/memory-cluster.ts';
import { below } from '../../undo/shop.ts';
import { clock } from '../../wait.ts';

const HEARTBEAT = { 'masterleases/10.0.0.1': '' };
const SECRET = 'secrets/shop/a';

type Lend = NonNullable<Place['access']['withScratch']>;
const lend: Lend = (_sizeBytes, use) => use(createMemoryWorkDirectory());

/** Previews the restore to the moment between `past` and `later`. */
async function preview(
  past: Changes,
  later: Changes,
  withScratch = lend,
  progress: ReturnType<PreviewPlaces['view']> = { state: 'following', lagMs: 900 },
): Promise<KubernetesPreview | undefined> {
  const cluster = await MemoryCluster.with(below(past));
  const to = cluster.change(below(later));
  await cluster.archive();

  const places = [{ name: 'archive', access: { withScratch } } as Place];
  const archiving = { open: async () => cluster.history.archive, places, view: () => progress };
  return (await resolveRestore({ archiving, clock }, { to, epoch: null }, true)).kubernetes;
}

test.for<readonly [string, Changes, Changes, readonly string[]]>([
  ['a rotation', { [SECRET]: encrypted('a', 'old') }, { [SECRET]: encrypted('a', 'new') }, ['aescbc:v1:old']],
  [
    'a rotation that is under way',
    { [SECRET]: encrypted('a', 'old') },
    { 'secrets/shop/b': encrypted('b', 'new') },
    [],
  ],
  [
    'a rotation within the hour, under K3s',
    { [SECRET]: encrypted('a', 'key-2027-01-05T11:02:10Z') },
    { [SECRET]: encrypted('a', 'key-2027-01-05T11:40:00Z') },
    ['aescbc:v1:key-2027-01-05T11:02:10Z'],
  ],
  [
    'the deletion of a value whose ciphertext looks like a name',
    { [SECRET]: 'k8s:enc:aesgcm:v1:one:x:\x01', 'secrets/shop/b': 'k8s:enc:aesgcm:v1:one:\x01' },
    { [SECRET]: null },
    [],
  ],
  ['the first encryption', { [SECRET]: object('a') }, { [SECRET]: encrypted('a') }, ['identity']],
  ['the deletion of the last plain object', { [SECRET]: object('a') }, { [SECRET]: null }, []],
])(
  'a restore to before %s names the keys that are no longer in use',
  async ([, past, later, retiredKeys]) => {
    expect(await preview({ ...HEARTBEAT, ...past }, later)).toEqual({
      isCertain: true,
      retiredKeys,
      notCompared: null,
    });
  },
);

test('other data gets no advice about Kubernetes', async () => {
  expect(await preview({ [SECRET]: 'old' }, { [SECRET]: 'new' })).toBeUndefined();
});

test('backups that cannot be read only warn, and the data is still known to be Kubernetes’', async () => {
  const found = await preview(HEARTBEAT, { [SECRET]: 'new' }, () =>
    Promise.reject(new Error('the disk is full')),
  );
  expect(found?.isCertain).toBe(true);
  expect(encryptionWarnings(found ?? expect.unreachable()).join()).toContain(
    'not compared: the disk is full',
  );
});

test.for([
  [{ state: 'away', lagMs: 0 }, expect.stringContaining('takes no writes')],
  [{ state: 'following', lagMs: 600_000 }, expect.stringContaining('is behind')],
  [{ state: 'no-member', lagMs: 0 }, null],
] as const)(
  'the end of an archive with %j counts as the present only if it is',
  async ([progress, notCompared]) => {
    const found = await preview({ ...HEARTBEAT, [SECRET]: encrypted('a', 'old') }, HEARTBEAT, lend, progress);
    expect(found).toEqual({ isCertain: true, retiredKeys: [], notCompared });
  },
);
