import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { checkOptions, secretStoreNotes } from '../../scripts/package/check-options.ts';
import { OFFERED_OPTIONS } from '../../scripts/package/package-keys.ts';
import { CURRENT_PROPERTIES } from '../../scripts/package/properties.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { optionSpec } from '../../src/protocol/options/options.ts';
import { packagePermissionOptions } from '../../src/protocol/package-permission-options.ts';
import { nested, renderApp, schedulerOptions } from './cosmos.ts';
import { API_TOKEN, EVERY_OPTION } from './every-option.ts';
import { oldDefaults } from './old-options.ts';

test('the package keeps the scheduler’s defaults, except for the settings that DC/OS needs', () => {
  const argv = [
    '--master=zk://master.mesos:2181/mesos',
    '--zk-framework-persist=zk://master.mesos:2181/etcd-mesos',
    '--state-dir=state',
    '--cluster-size=3',
    `--artifact-image=${renderApp({}).container.docker.image}`,
  ];
  expect(schedulerOptions({})).toEqual(resolveOptions({ argv, environment: {}, file: null }).options);
  expect(checkOptions({})).toEqual([]);
});

test('the installations in every-option.ts are valid and set every option', () => {
  const installations = Object.values(EVERY_OPTION);
  expect(installations.flatMap(checkOptions)).toEqual([]);
  const keys = installations
    .flatMap((options) => Object.entries(options))
    .flatMap(([section, values]) => Object.keys(values as object).map((name) => `${section}.${name}`));
  expect(new Set(keys)).toEqual(new Set(Object.keys(CURRENT_PROPERTIES)));
});

test('zeros, fractions, large numbers and special characters reach the scheduler unchanged', () => {
  expect(schedulerOptions(EVERY_OPTION.withPlainCredentials)).toMatchObject({
    killGraceMs: 0,
    compactKeepRevisions: 0,
    etcdFlags: '--max-request-bytes=10485760 --max-txn-ops=1024',
    archiveSegmentIntervalMs: 500,
    autoCompactionRetentionMs: 5_400_000,
    archiveFullAfterBytes: 2 ** 33,
    apiToken: API_TOKEN,
    placement: [{ field: 'hostname', operator: 'LIKE', parameter: 'agent-\\d' }],
  });
});

test('the package names no retention of its own, so the archive’s holds', () => {
  const options = schedulerOptions({ archive: { directory: '/mnt/archive' } });
  expect(options).toMatchObject({ archiveKeepMs: null, archiveKeepFulls: null });
});

test('the usual retention, which the web interface has stored, needs no archive', () => {
  const options = { archive: { keep_fulls: 7, keep_seconds: 2_592_000 } };
  expect(checkOptions(options)).toEqual([]);
  expect(schedulerOptions(options)).toMatchObject({ archive: null });
});

test('the schema has the same limits as the scheduler', () => {
  for (const { key, option } of OFFERED_OPTIONS) {
    const { kind } = optionSpec(option);
    const { minimum, maximum } = kind.schema;
    if (minimum === undefined || maximum === undefined) continue;
    for (const inside of [minimum, maximum]) expect(kind.parse(String(inside)), key).not.toBeNull();
    for (const outside of [minimum - 1, maximum + 1]) {
      expect(kind.parse(String(outside)), key).toBeNull();
      expect(() => renderApp(nested({ [key]: outside }))).toThrow(`${key} is ${outside}`);
    }
  }
});

test.for([
  [{ node: { cuont: 3 } }, 'did you mean node.count?'],
  [{ 'node.count': 3 }, 'node.count must be nested'],
  [{ node: { count: 4 } }, 'node.count is 4; it must be one of [1,3,5,7]'],
  [{ node: { disk: 200 } }, 'Raise node.disk to at least 560 MiB'],
  [{ node: 3 }, /^node is 3; it must be an object$/],
  [{ nodes: { count: 3 } }, 'did you mean node?'],
  [{ node: { count: '3' } }, /^node.count is "3"; it must be a whole number, without quotes$/],
  [{ service: [{ api_token: 'hunter2' }] }, /^service is an array; it must be an object$/],
  [{ etcd: { zk: 'zk://me:hunter2@zk/a' } }, 'etcd.zk is "zk://…@zk/a"; it must not contain credentials'],
  [{ service: { name: 'My_etcd' } }, 'service.name is "My_etcd"'],
  [{ service: { name: 'a'.repeat(64) } }, 'service.name is'],
  [{ service: { name: '' } }, 'service.name is ""'],
  [{ service: { api_token: 'hunter 2' } }, 'service.api_token is invalid'],
  [{ service: { api_token: 'a', api_token_secret: 'b' } }, 'not both'],
  [{ scheduler: { zk: '' } }, 'scheduler.zk is ""'],
  [{ archive: { s3_url: '/backups' } }, 'archive.s3_url is "/backups"'],
  [{ archive: { directory: 'backups' } }, 'archive.directory is "backups"'],
  [{ archive: { keep_fulls: 3 } }, /Set archive.s3_url .*or archive.directory/],
  [{ archive: { directory: '/a', s3_path_style: true } }, 'remove the other S3 options'],
  [{ artifact: { uri: 'https://files.example/a.tar.gz' } }, 'Set both artifact.uri and artifact.sha256'],
  [{ artifact: { use_image: false, containerizer: 'docker' } }, 'set artifact.use_image to true'],
] as const)('%j is rejected before the installation', ([options, message]) => {
  expect(() => renderApp(options)).toThrow(message);
});

test.for([
  [{ etcd: { heartbeat_interval: 500 } }, 'Raise etcd.election_timeout or lower etcd.heartbeat_interval.'],
  [{ node: { placement_constraint: 'rack:NEAR' } }, 'node.placement_constraint is "rack:NEAR"'],
] as const)('--check reports the scheduler’s objection to %j with package keys', ([options, message]) => {
  expect(() => checkOptions(options)).toThrow(message);
});

test('--check explains every format in words instead of quoting its pattern', () => {
  for (const [key, { pattern }] of Object.entries(CURRENT_PROPERTIES)) {
    if (pattern !== undefined)
      expect(() => renderApp(nested({ [key]: '@ \n@' })), key).toThrow('; it must be ');
  }
});

const readForPermissions = (content: object): unknown =>
  resolveOptions({
    argv: ['--master=mesos.example:5050'],
    environment: {},
    file: packagePermissionOptions({ name: 'options.json', content }),
  });

test('permissions accepts every key of the package, and reports a misspelled key that it depends on', () => {
  for (const options of Object.values(EVERY_OPTION)) expect(() => readForPermissions(options)).not.toThrow();
  expect(() => readForPermissions({ service: { service_acount: 'etcd' } })).toThrow(
    'unknown option service.service_acount',
  );
});

test.for([0, 1])('permissions accepts the defaults of revision %i', (revision, context) => {
  const options = oldDefaults(context, revision);
  expect(() => readForPermissions(options)).not.toThrow();
});

function expectValidExamples(name: string): void {
  const page = readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8');
  const examples = [...page.matchAll(/```json\n([^`]+)```/g)];
  expect(examples).not.toEqual([]);
  for (const [, json = ''] of examples) expect(checkOptions(JSON.parse(json))).toEqual([]);
}

test('the examples in docs/dcos.md are valid', () => {
  expectValidExamples('dcos.md');
});

test('the examples in docs/reference/without-directory.md are valid', () => {
  expectValidExamples('reference/without-directory.md');
});

test('--check says what happens to a secret on a cluster without a secret store', () => {
  const service = { api_roles_secret: 'roles' };
  expect(secretStoreNotes({ service })).toEqual([expect.stringContaining('Object is not valid')]);
  expect(secretStoreNotes({ service, scheduler: { secrets_directory: '/etc/secrets' } })).toEqual([]);
});
