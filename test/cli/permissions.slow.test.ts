import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createAuthorizer } from '../../src/local/master/access/acls.ts';
import { parseAcls } from '../../src/local/processes/access-files.ts';
import { type NeededPermissions, neededPermissions } from '../../src/runtime/scheduler/needed-permissions.ts';
import { renderApp } from '../package/cosmos.ts';
import { runCli } from './run-cli.ts';

const neededFor = (
  argv: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<NeededPermissions> => neededPermissions({ argv, environment });

function configFlag(content: object): string {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-permissions-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'options.json');
  writeFileSync(file, JSON.stringify(content));
  return `--config=${file}`;
}

test.for([
  ['etcd-role', [], { MESOS_MASTER: 'http://master.invalid:5050' }],
  ['dev__etcd-role', ['--framework-name=/dev/etcd'], {}],
  ['dev', [], { FRAMEWORK_NAME: '/dev/etcd', MESOS_ALLOCATION_ROLE: 'dev' }],
  ['slave_public/db', ['--role=db', '--pre-reserved-role=slave_public'], {}],
] as const)('the role is the one that the scheduler would use: %s', async ([role, argv, environment]) => {
  const { mesos, dcos } = await neededFor(argv, environment);
  expect(mesos.master).toMatchObject({ reserve_resources: [{ roles: { values: [role] } }] });
  expect(dcos.grants).toContainEqual({
    resource: `dcos:mesos:master:reservation:role:${role}`,
    action: 'create',
  });
});

test('the principal may read the master’s flags, which have its ping timeout', async () => {
  const { mesos, dcos } = await neededFor([]);
  const allows = createAuthorizer(parseAcls(JSON.stringify({ permissive: false, ...mesos.master })));
  expect(['etcd-principal', 'other'].map((name) => allows('view_flags', name, null))).toEqual([true, false]);
  expect(dcos.grants).toContainEqual({ resource: 'dcos:mesos:master:flags', action: 'read' });
});

test('a pre-reserved role only has to be visible', async () => {
  const { dcos } = await neededFor(['--pre-reserved-role=slave_public']);
  expect(dcos.grants.filter(({ resource }) => resource.endsWith(':slave_public'))).toEqual([
    { resource: 'dcos:mesos:master:weight:role:slave_public', action: 'read' },
  ]);
});

test('sandbox storage needs no permissions for reservations or volumes', async () => {
  expect(JSON.stringify(await neededFor(['--storage=sandbox']))).not.toMatch(/reserv|volume/);
});

test('the default user is root, from which members take their own ID', async () => {
  const { mesos, dcos } = await neededFor([configFlag({ role: 'db' })]);
  expect([mesos.user, dcos.user]).toEqual(['root', 'root']);
  const given = { user: 'etcd', notes: [] };
  expect(await neededFor(['--user=etcd'])).toMatchObject({ mesos: given, dcos: given });
});

test('an options file of the DC/OS package gets the defaults of the package', async () => {
  const service = {
    name: '/dev/etcd',
    service_account: 'account',
    service_account_secret: 'dev/etcd/account',
  };
  const { principal, mesos, dcos } = await neededFor([configFlag({ service })]);
  expect([principal, mesos.user, dcos.user]).toEqual(['account', 'root', 'root']);
  expect(dcos.notes.join()).toContain('--group-role dev');
});

test.for([
  {},
  { service: { name: '/dev/etcd', user: 'etcd', pre_reserved_role: 'slave_public' }, scheduler: { cpus: 1 } },
  {
    service: { role: 'db', service_account: 'a', service_account_secret: 'etcd/a' },
    node: { storage: 'sandbox' },
  },
  { service: { name: 'etcd' }, etcd: { 'framework-name': 'old', 'cluster-size': 5 } },
])('package options need the same permissions as the app that is rendered from them: %j', async (options) => {
  const fromFile = await neededFor([configFlag(options)]);
  const fromApp = await neededFor([], renderApp(options).env);
  expect(fromFile.dcos.grants).toEqual(fromApp.dcos.grants);
  expect(fromFile.mesos.master).toEqual(fromApp.mesos.master);
});

test('the name of an account in the DC/OS secret store is not guessed', async () => {
  const config = configFlag({ service: { service_account_secret: 'etcd/account' } });
  await expect(neededFor([config])).rejects.toThrow('the name of the service account is unknown');
  expect((await neededFor([config, '--principal=account'])).principal).toBe('account');
});

test('credentials are read only to find the name of a service account', async () => {
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({
    type: 'pkcs8',
    format: 'pem',
  });
  const environment = {
    DCOS_SERVICE_ACCOUNT_CREDENTIAL: JSON.stringify({ uid: 'account', private_key: key }),
  };
  const needed = await neededFor(['--master-ca-file=/missing'], environment);
  expect(needed.principal).toBe('account');
  expect(JSON.stringify(needed)).not.toContain('PRIVATE KEY');
  expect((await neededFor(['--secret-file=/missing'])).principal).toBe('etcd-principal');
});

test('a mistyped option is rejected', async () => {
  await expect(neededFor(['--rol=db'])).rejects.toThrow('unknown option --rol');
});

test('the ACLs go to stdout as a valid ACL file, and the notes go to stderr', async () => {
  const { stdout, stderr } = await runCli(['permissions', '--role', 'a"b', '--format', 'master-acls']);
  expect(parseAcls(stdout).byAction.get('view_roles')?.[0]?.objects.values).toEqual(['a"b']);
  expect(stderr).toContain('add --user');
});

test('a shell passes the names in the grants to dcos unchanged', async () => {
  const principal = `it's;$(echo)"*`;
  const options = ['--principal', principal, '--role=$HOME&', '--user=etcd$'];
  const { stdout } = await runCli(['permissions', '--format=dcos', ...options]);
  const words = execFileSync('sh', { input: `dcos() { printf '%s\\n' "$@"; }\n${stdout}`, encoding: 'utf8' });
  const { grants } = (await neededFor(options)).dcos;
  expect(words.trimEnd().split('\n')).toEqual(
    grants.flatMap(({ resource, action }) => [
      'security',
      'org',
      'users',
      'grant',
      principal,
      resource,
      action,
    ]),
  );
});
