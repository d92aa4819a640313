import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { connectS3 } from '../../../src/runtime/archive/s3-client.ts';

afterEach(() => vi.unstubAllEnvs());

async function regionWith(named: string | null): Promise<string> {
  const endpoint = 'http://127.0.0.1:1';
  const place = {
    bucket: 'bucket',
    prefix: '',
    endpoint,
    pathStyle: true,
    caCertificates: null,
    credentials: null,
  };
  const { client } = await connectS3({ ...place, region: named }, 1000);
  client.destroy();
  return await client.config.region();
}

test('uses the same region as the AWS CLI unless an option overrides it', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-profile-'));
  const file = join(directory, 'config');
  await writeFile(file, '[default]\nregion = eu-west-1\n[profile backups]\nregion = eu-west-2\n');
  for (const name of ['AWS_REGION', 'AWS_DEFAULT_REGION', 'AWS_PROFILE']) vi.stubEnv(name, undefined);
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', '/nowhere');
  vi.stubEnv('AWS_CONFIG_FILE', '/nowhere');
  expect(await regionWith(null)).toBe('us-east-1');
  for (const [name, value, region] of [
    ['AWS_CONFIG_FILE', file, 'eu-west-1'],
    ['AWS_PROFILE', 'backups', 'eu-west-2'],
    ['AWS_DEFAULT_REGION', 'eu-north-1', 'eu-north-1'],
    ['AWS_REGION', 'eu-south-1', 'eu-south-1'],
  ] as const) {
    vi.stubEnv(name, value);
    expect(await regionWith(null)).toBe(region);
  }
  expect(await regionWith('eu-central-1')).toBe('eu-central-1');
  await rm(directory, { recursive: true });
});
