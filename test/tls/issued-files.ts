import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClientIdentity } from '../../src/etcd/port.ts';
import type { Trial } from '../production/trial.ts';

export interface IssuedFiles {
  readonly identity: ClientIdentity;
  readonly paths: ClientIdentity;
  /** `--cacert`, `--cert` and `--key`, for etcdctl. */
  readonly flags: readonly string[];
}

export async function issueCertificate(
  trial: Trial,
  name: string,
  flags: readonly string[],
): Promise<IssuedFiles> {
  const directory = join(trial.directory, 'issued', name);
  await trial.command('tls', 'issue', name, '--out', directory, ...flags);
  const paths = {
    ca: join(directory, 'ca.pem'),
    cert: join(directory, `${name}.crt`),
    key: join(directory, `${name}.key`),
  };
  const read = (part: keyof ClientIdentity): string => readFileSync(paths[part], 'utf8');
  return {
    identity: { ca: read('ca'), cert: read('cert'), key: read('key') },
    paths,
    flags: ['--cacert', paths.ca, '--cert', paths.cert, '--key', paths.key],
  };
}
