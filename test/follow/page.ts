import type { TestContext } from 'vitest';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { blocksUnder, type CommandBlock } from '../manual/command-blocks.ts';
import type { Operator } from '../manual/operator.ts';
import { skipUnless } from '../needs.ts';
import { until } from '../wait.ts';
import { WAIT_MS_MAX } from './server.ts';

/* For the tests that run docs/any-etcd.md. */

export const PKI = '/etc/kubernetes/pki/etcd';
export const STATUS = 'etcd-mesos backup status --config /etc/etcd-backup';
/** One block builds the tarball. */
export const BLOCK_MS_MAX = 600_000;

export function under(heading: string): readonly CommandBlock[] {
  return blocksUnder('docs/any-etcd.md', heading);
}

export async function awaitSuccess(operator: Operator, commands: string): Promise<string> {
  return await until(commands, WAIT_MS_MAX, () => operator.run(commands));
}

export function etcdctlAt(program: string): string {
  return `'${program}' --endpoints https://127.0.0.1:2379 --cacert ${PKI}/ca.crt --cert ${PKI}/peer.crt --key ${PKI}/peer.key`;
}

/** Starts the page's bucket. `places` has what the page tells the user of such a server to fill in. */
export async function startPageBucket(context: TestContext) {
  const program = s3ServerProgram() ?? '';
  skipUnless(context, program !== '', 'versitygw');
  const s3 = await startS3Server(program);
  context.onTestFinished(() => s3.close());

  const server = `"archive-s3-endpoint": "http://127.0.0.1:${s3.port}", "archive-s3-path-style": true`;
  const places = new Map([
    ['YOUR_KEY_ID', s3.credentials.accessKeyId],
    ['YOUR_SECRET', s3.credentials.secretAccessKey],
    ['"archive-s3-credentials-file"', `${server}, "archive-s3-credentials-file"`],
  ]);
  return { s3, places };
}
