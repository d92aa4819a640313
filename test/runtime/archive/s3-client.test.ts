import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HeadObjectCommand } from '@aws-sdk/client-s3';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { connectS3, type S3Location } from '../../../src/runtime/archive/s3-client.ts';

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

describe('the settings of the AWS tools', () => {
  const OTHER = 'http://127.0.0.1:1';
  const AT_AMAZON: S3Location = {
    bucket: 'bucket',
    prefix: '',
    endpoint: null,
    region: 'eu-west-1',
    pathStyle: false,
    caCertificates: null,
    credentials: { accessKeyId: 'id', secretAccessKey: 'secret' },
  };

  async function configure(profile: string, variable?: string): Promise<void> {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-profile-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    await writeFile(join(directory, 'config'), `[default]\n${profile}\n`);

    vi.stubEnv('AWS_CONFIG_FILE', join(directory, 'config'));
    vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', '/nowhere');
    vi.stubEnv('AWS_PROFILE', undefined);
    if (variable !== undefined) vi.stubEnv(variable, OTHER);
  }

  /** Returns the host of a request, which is never sent. */
  async function hostFor(location: S3Location): Promise<string> {
    const { client } = await connectS3(location, 1000);
    const handle = vi.spyOn(client.config.requestHandler, 'handle').mockRejectedValue(new Error('not sent'));

    await expect(client.send(new HeadObjectCommand({ Bucket: 'bucket', Key: 'a' }))).rejects.toThrow(
      'not sent',
    );
    return (handle.mock.calls[0]?.[0] as { readonly hostname: string } | undefined)?.hostname ?? '';
  }

  test.for([
    [`endpoint_url = ${OTHER}`, undefined],
    [`services = ours\n[services ours]\ns3 =\n  endpoint_url = ${OTHER}`, undefined],
    ['', 'AWS_ENDPOINT_URL'],
    ['', 'AWS_ENDPOINT_URL_S3'],
  ] as const)(
    'redirect no request, and send no key to the wrong server: %j %s',
    async ([profile, variable]) => {
      await configure(profile, variable);

      expect(await hostFor(AT_AMAZON)).toBe('bucket.s3.eu-west-1.amazonaws.com');
      await expect(connectS3({ ...AT_AMAZON, credentials: null }, 1000)).rejects.toMatchObject({
        code: 'unsuitable',
        hint: expect.stringContaining('--s3-endpoint'),
      });
    },
  );

  test.for(['use_fips_endpoint = true', 'use_dualstack_endpoint = true', 'defaults_mode = unknown'])(
    'do not stand in the way of a named server: %s',
    async (profile) => {
      await configure(profile);

      expect(await hostFor({ ...AT_AMAZON, endpoint: OTHER, pathStyle: true })).toBe('127.0.0.1');
    },
  );
});
