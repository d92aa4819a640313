import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { lacks } from '../needs.ts';
import { type Certificates, makeCertificates } from '../runtime/certificates.ts';
import { runCli } from './run-cli.ts';

/** The server has an empty bucket and a certificate signed by a test CA. */
describe.skipIf(lacks('openssl'))('an archive in S3', () => {
  let certificates: Certificates;
  let another: Certificates;
  let directory: string;
  let server: Server;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-in-s3-'));
    [certificates, another] = await Promise.all([
      makeCertificates('IP:127.0.0.1'),
      makeCertificates('IP:127.0.0.1'),
    ]);
    server = createServer({ key: certificates.key, cert: certificates.certificate }, (_, answer) => {
      const none = '<Error><Code>NoSuchKey</Code><Message>the bucket is empty</Message></Error>';
      answer.writeHead(404, { 'content-type': 'application/xml' }).end(none);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  });
  afterAll(async () => {
    server.close();
    await Promise.all([certificates.remove(), another.remove(), rm(directory, { recursive: true })]);
  });

  const list = async (environment: Readonly<Record<string, string>>, ...flags: readonly string[]) => {
    const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const place = ['--archive', 's3://bucket/etcd', '--s3-endpoint', endpoint, '--s3-path-style'];
    const credentials = { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'secret', HOME: directory };
    const args = ['backup', 'list', ...place, ...flags];
    const { stderr } = await runCli(args, { ...credentials, ...environment }, null, 60_000);
    return stderr;
  };
  const REACHED = 'the bucket is empty';

  describe('is trusted if its certificate is signed by a CA', () => {
    test.for([
      ['that the system trusts', 'SSL_CERT_FILE'],
      ['in the NODE_EXTRA_CA_CERTS file', 'NODE_EXTRA_CA_CERTS'],
    ] as const)('%s, even if --s3-ca-file has another CA', async ([, variable]) => {
      const environment = { [variable]: certificates.caFile };
      expect(await list(environment)).toContain(REACHED);
      expect(await list(environment, '--s3-ca-file', another.caFile)).toContain(REACHED);
    });
    test('in --s3-ca-file, but not if the CA is unknown', async () => {
      expect(await list({}, '--s3-ca-file', certificates.caFile)).toContain(REACHED);
      expect(await list({}, '--s3-ca-file', another.caFile)).toMatch(/certificate.*--s3-ca-file/s);
    });
  });

  test('follows the same certificate rules as a scheduler behind a TLS proxy', async () => {
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const environment = { SSL_CERT_FILE: certificates.caFile };
    const { stderr } = await runCli(['status', '--scheduler', url], environment, null, 60_000);
    expect(stderr).not.toContain('certificate');
  });
});
