import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, type TestContext, test } from 'vitest';
import { parse } from 'yaml';
import { encodeFields, type ProtoField } from '../../src/etcd/protobuf.ts';
import { takeSnapshot } from '../archive/lone-etcd.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { ODD_TEXTS } from '../kubernetes/every-kind.ts';
import { acceptedEtcds } from './binaries.ts';
import { startExternalCluster } from './external-cluster.ts';

/* `backup get -o` with values that no kube-apiserver would write. test/kubernetes/as-kubectl.test.ts has the real ones. */

function stored(kind: string, name: string, ...rest: readonly ProtoField[]): Buffer {
  const type = encodeFields([
    [1, 'v1'],
    [2, kind],
  ]);
  const raw = encodeFields([[1, encodeFields([[1, name]])], ...rest]);
  const envelope = encodeFields([
    [1, type],
    [2, raw],
  ]);
  return Buffer.concat([Buffer.from('k8s\0'), envelope]);
}

const custom = (namespace: string, spec: string): string =>
  `{"apiVersion":"example.com/v1","kind":"Gadget","metadata":{"name":"a","namespace":"${namespace}"},"spec":${spec}}`;

async function snapshotOf(context: TestContext, values: Readonly<Record<string, string | Buffer>>) {
  const { url, directory } = await startExternalCluster(context, acceptedEtcds()[0] ?? expect.unreachable());
  const client = new Etcd3({ hosts: url });
  context.onTestFinished(() => client.close());
  for (const [key, value] of Object.entries(values)) await client.put(`/registry/${key}`).value(value);

  const file = join(directory, 'snapshot.db');
  writeFileSync(file, await takeSnapshot(client));
  const get = (words: string): Promise<CliResult> =>
    runCli(['backup', 'get', '--snapshot', file, ...words.split(' ')]);
  return { get, directory };
}

test('what cannot be shown is named, and the other objects are printed', async (context) => {
  const { get } = await snapshotOf(context, {
    'configmaps/shop/cut': stored('ConfigMap', 'cut').subarray(0, -2),
    'configmaps/shop/deep': custom('shop', `${'['.repeat(9_000)}1234567890123456${']'.repeat(9_000)}`),
    'configmaps/shop/foreign': 'hunter2',
    'configmaps/shop/half': '{"kind":"hunter2',
    'configmaps/shop/newer': stored('ConfigMap', 'newer', [99, 'hunter2']),
    'configmaps/shop/sound': stored('ConfigMap', 'sound'),
    'novelties/shop/one': stored('Novelty', 'one', [2, 'hunter2']),
    'secrets/shop/db': 'k8s:enc:kms:v2:vault:\nhunter2',
  });

  const { code, stdout, stderr } = await get('--namespace shop -o json');

  expect(code).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject({
    items: [{ metadata: { name: 'newer' } }, { metadata: { name: 'sound' } }, { kind: 'Novelty' }],
  });
  expect(stderr.replaceAll(/\s+/g, ' ')).toMatch(
    /cut .*truncated.*deep .*200 levels.*foreign .*not a Kubernetes.*half .*truncated.*newer .*#99.*one .*#2.*db .*KMS/,
  );
  expect(stdout + stderr).not.toContain('hunter2');

  expect((await get('--object novelty/shop/one -o yaml')).stdout).toContain('kind: Novelty');
  const misspelt = await get('--object cm/shop/sound --object cm/shop/suond -o yaml');
  expect(misspelt).toMatchObject({ code: 1, stderr: expect.stringContaining('cm shop/suond') });
});

test('texts stay text, and large numbers keep their digits', async (context) => {
  const spec = `{"large":9223372036854775807,"texts":${JSON.stringify(ODD_TEXTS)}}`;
  const { get } = await snapshotOf(context, { 'example.com/gadgets/shop/a': custom('shop', spec) });

  for (const format of ['json', 'yaml']) {
    const { stdout } = await get(`--object gadget/shop/a -o ${format}`);

    expect(stdout).toContain('9223372036854775807');
    expect(stdout.replaceAll('\n', '')).not.toMatch(/[\p{C}\u2028]/u);
    for (const version of ['1.1', '1.2'] as const)
      expect(parse(stdout, { version })).toMatchObject({ spec: { texts: ODD_TEXTS } });
  }
});

test('an export of several namespaces keeps them apart', async (context) => {
  const { get } = await snapshotOf(context, {
    'example.com/gadgets/one/a': custom('one', '1'),
    'example.com/gadgets/two/a': custom('two', '2'),
  });

  expect((await get('--prefix /registry/ --export')).stdout).toMatch(/namespace: one.*namespace: two/s);
  expect((await get('--namespace one --export')).stdout).not.toContain('namespace');
});

test('an export has the service accounts first, and no record that leads Helm to the original', async (context) => {
  const object = (kind: string, name: string, metadata: object = {}): string =>
    JSON.stringify({ apiVersion: 'v1', kind, metadata: { name, namespace: 'shop', ...metadata } });
  const record = 'sh.helm.release.v1.web.v1';
  const { get } = await snapshotOf(context, {
    'configmaps/shop/owned': object('ConfigMap', 'owned', { ownerReferences: [{ uid: '1' }] }),
    [`secrets/shop/${record}`]: object('Secret', record, { labels: { owner: 'helm' } }),
    'secrets/shop/token': object('Secret', 'token'),
    'serviceaccounts/shop/bot': object('ServiceAccount', 'bot'),
  });

  const { stdout, stderr } = await get('-n shop --export');
  expect(parse(stdout)).toMatchObject({
    items: [{ kind: 'ServiceAccount' }, { metadata: { name: 'token' } }],
  });
  expect(stderr).toContain('--take-ownership');

  expect((await get(`secret/${record} -n shop --export`)).stdout).toContain('namespace: shop');
  expect(parse((await get('cm/shop/owned --export')).stdout)).toEqual({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'owned' },
  });
});

test('an export names what it leaves out, and a named volume cannot erase its disk', async (context) => {
  const object = (type: string, rest: object): string => {
    const [apiVersion, kind] = type.split(' ');
    return JSON.stringify({ apiVersion, kind, metadata: { name: 'a' }, ...rest });
  };
  const { get } = await snapshotOf(context, {
    'other/masterleases/10.0.0.1': '',
    'other/jobs/shop/done': object('batch/v1 Job', { status: { succeeded: 1 } }),
    'other/persistentvolumes/disk': object('v1 PersistentVolume', {
      spec: { persistentVolumeReclaimPolicy: 'Delete' },
    }),
    'other/pods/shop/busy': object('v1 Pod', { spec: { ephemeralContainers: [{ name: 'debugger' }] } }),
  });

  const all = await get('--prefix /registry/other/ --export');
  expect(parse(all.stdout)).toMatchObject({ items: [{ kind: 'Pod', spec: {} }] });
  expect(all.stdout).not.toContain('debugger');
  expect(all.stderr).toMatch(
    /finished.*job shop\/done.*storage.*persistentvolume disk.*RUN.*pod shop\/busy/s,
  );

  const named = await get('pv/disk --export');
  expect(parse(named.stdout)).toMatchObject({ spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  expect(named.stderr).toMatch(/WARNING.*persistentvolume disk/s);

  const misplaced = await get('--prefix /registry/other/ --etcd-prefix /third --export');
  expect(parse(misplaced.stdout)).toMatchObject({ items: [] });
  expect(misplaced).toMatchObject({ code: 1, stderr: expect.stringContaining('3 objects') });
});

test('a mistaken encryption configuration is refused, and not quoted', async (context) => {
  const { get, directory } = await snapshotOf(context, { 'secrets/shop/db': stored('Secret', 'db') });
  const file = join(directory, 'keys.yaml');

  for (const text of ['secret: [hunter2', 'hunter2', 'resources: [{providers: [{aescbc: hunter2}]}]']) {
    writeFileSync(file, text);
    const { code, stderr } = await get(`--namespace shop -o yaml --encryption-provider-config ${file}`);

    expect(code).toBe(2);
    expect(stderr).toContain(file);
    expect(stderr).not.toContain('hunter2');
  }

  const absent = await get(`--namespace shop -o yaml --encryption-provider-config ${file}.absent`);
  expect(absent.stderr).toMatch(/\.absent \(--encryption-provider-config\) cannot be read/);

  writeFileSync(file, '---\nresources: [{providers: [{identity: {}, aesgcm: null}]}]\n---\n');
  expect((await get(`--namespace shop -o yaml --encryption-provider-config ${file}`)).code).toBe(0);
});
