import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { type S3Server, s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { skipUnless } from '../needs.ts';
import { PHASE_MS_MAX, type Trial } from '../production/trial.ts';
import { until } from '../wait.ts';

/** What outlasts a site: an encrypted copy in S3, and the files that the manual says to keep. */
export interface SecondSite {
  readonly server: S3Server;
  readonly directory: string;
  /** The scheduler's options for the copy and the order key. */
  readonly args: readonly string[];
  /** The options with which a command opens the copy, and the environment that it needs. */
  readonly flags: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
}

export async function startSecondSite(context: TestContext): Promise<SecondSite> {
  const program = s3ServerProgram();
  skipUnless(context, program !== null, 'versitygw');
  const server = await startS3Server(program ?? '');
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-kept-'));
  context.onTestFinished(
    async () => await server.close().finally(() => rmSync(directory, { recursive: true })),
  );
  const keep = (name: string, content: string | Buffer): string => {
    writeFileSync(join(directory, name), content, { mode: 0o600 });
    return join(directory, name);
  };
  const { accessKeyId, secretAccessKey } = server.credentials;
  const profile = `[far-away]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`;
  const [credentials, key] = [
    keep('credentials', profile),
    keep('copy.key', randomBytes(32).toString('hex')),
  ];
  const orderKey = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
  const [place, endpoint] = ['s3://bucket/copy', server.front.endpoint];
  return {
    server,
    directory,
    args: [
      `--order-key-file=${keep('order-key.pem', orderKey)}`,
      `--archive-copy=${place}`,
      `--archive-copy-s3-endpoint=${endpoint}`,
      `--archive-copy-s3-ca-file=${server.caFile}`,
      '--archive-copy-s3-path-style=true',
      `--archive-copy-s3-credentials-file=${credentials}`,
      `--archive-copy-key-file=${key}`,
    ],
    flags: [
      '--archive',
      place,
      '--s3-endpoint',
      endpoint,
      '--s3-path-style',
      '--key-file',
      key,
      `--s3-credentials-file=${credentials}`,
    ],
    environment: { NODE_EXTRA_CA_CERTS: server.caFile },
  };
}

/** Returns how far the copy has come. */
export async function awaitCopied(trial: Trial, revision: bigint): Promise<bigint> {
  return await until(`revision ${revision} to be copied`, PHASE_MS_MAX, async () => {
    const copied = BigInt((await trial.scheduler().view()).archive?.copy?.copiedRevision ?? 0);
    return copied >= revision && copied;
  });
}
