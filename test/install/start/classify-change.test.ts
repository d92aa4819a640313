import { expect, test } from 'vitest';
import { proxyOptions } from '../../../src/cli/proxy/proxy-flags.ts';
import { packageKeysFor, readPackageFile } from '../../../src/install/setup/dcos.ts';
import {
  classifyAppChange,
  classifyFileChange,
  classifyPackageChange,
} from '../../../src/install/start/classify-change.ts';
import type { Change } from '../../../src/install/start/platform.ts';
import { OPTIONS } from '../../../src/protocol/options/options.ts';

const change = (name: string): Change => ({ name, before: '1', after: '2' });
const packageKeys = await packageKeysFor({});

test.for([
  [
    'tlsCaCertificateFile',
    'key',
    'tls-ca-certificate-file',
    'TLS_CA_CERTIFICATE_FILE',
    'service.tls_ca_certificate_secret',
  ],
  ['apiRolesFile', 'credential', 'api-roles-file', 'API_ROLES_FILE', 'service.api_roles_secret'],
  ['artifactUri', 'release', 'artifact-uri', 'ARTIFACT_URI', 'artifact.uri'],
  ['memMb', undefined, 'mem', 'MEM', 'node.mem'],
] as const)('%s means the same on each platform', ([option, holds, name, variable, packageKey]) => {
  expect(classifyFileChange(change(name))).toMatchObject({ option, holds });
  expect(classifyAppChange(change(`env.ETCD_MESOS_${variable}`))).toMatchObject({ option, holds });
  expect(classifyPackageChange(change(packageKey), packageKeys)).toMatchObject({ option, holds });
});

test.for([
  ['cmd', 'release'],
  ['container.docker.image', 'release'],
  ['fetch.0.uri', 'release'],
  ['env.AWS_SECRET_ACCESS_KEY', 'credential'],
  ['secrets.login.source', 'credential'],
  ['cpus', undefined],
] as const)('the field %s of an app holds: %s', ([name, holds]) => {
  expect(classifyAppChange(change(name)).holds).toBe(holds);
});

/** Catches a new option whose row lacks `holds`. */
const SUSPECT = /token|key|secret|password|credential|account|certificate|image|binary|-file$/;

test('each option of the scheduler or the proxy that sounds like a credential or a release is declared', () => {
  const names = [
    ...Object.values(OPTIONS).map(({ name }) => name),
    ...proxyOptions().map((one) => one.name()),
  ];
  const undeclared = names.filter((name) => classifyFileChange(change(name)).holds === undefined);

  expect(undeclared.filter((name) => SUSPECT.test(name))).toEqual([]);
});

test('each such key of the DC/OS package is declared', async () => {
  const schema: { properties: Record<string, { properties: object }> } = JSON.parse(
    await readPackageFile('config.json'),
  );
  const names = Object.entries(schema.properties).flatMap(([section, { properties }]) =>
    Object.keys(properties).map((key) => `${section}.${key}`),
  );
  const undeclared = names.filter(
    (name) => classifyPackageChange(change(name), packageKeys).holds === undefined,
  );

  expect(undeclared.filter((name) => SUSPECT.test(name))).toEqual([]);
});
