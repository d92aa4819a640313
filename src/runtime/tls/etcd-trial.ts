import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import type { EtcdVerdict } from '../../protocol/tls/certificate-check.ts';
import { createProcesses } from '../machine/processes.ts';

/*
 * Node.js reads certificates that Go does not, so etcd itself is asked. It is told to join a cluster whose only other
 * member is a server of ours. It loads the CAs, verifies the server's chain, asks for the members, and exits for lack of
 * an answer. That needs no write-ahead log, and no key on a disk.
 */

export interface TrialEtcd {
  /** An absolute path, or a name in the `PATH` of `env`. */
  readonly program: string;
  readonly env: Readonly<Record<string, string>>;
  /** Where a temporary directory may be made. */
  readonly parent: string;
}

/** Less than a scheduler waits for the receipt of an order. */
const TRIAL_MS_MAX = 8_000;

/** Never rejects. @param server its certificate must be for 127.0.0.1 */
export async function tryWithEtcd(etcd: TrialEtcd, server: ClientIdentity): Promise<EtcdVerdict> {
  try {
    const directory = await mkdtemp(path.join(etcd.parent, 'etcd-mesos-ca-trial-'));
    return await tryIn(directory, etcd, server).finally(() =>
      rm(directory, { recursive: true, force: true }),
    );
  } catch (error) {
    return { kind: 'unknown', why: describeError(error) };
  }
}

async function tryIn(
  directory: string,
  etcd: TrialEtcd,
  { key, cert, ca }: ClientIdentity,
): Promise<EtcdVerdict> {
  await writeFile(path.join(directory, 'ca.pem'), ca);
  let wasAsked = false;
  const server = createServer({ key, cert }, (request, response) => {
    wasAsked ||= request.url === '/members';
    response.writeHead(404).end();
  });
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const failure = await failToJoin(etcd, directory, (server.address() as AddressInfo).port);
    return wasAsked && failure.kind !== 'refused' ? { kind: 'accepted' } : failure;
  } finally {
    server.close().closeAllConnections();
  }
}

/** Returns what etcd's output says about the certificates. */
async function failToJoin({ program, env }: TrialEtcd, cwd: string, port: number): Promise<EtcdVerdict> {
  let complaint: string | undefined;
  const running = await createProcesses().start({
    command: program,
    args: [
      '--name=trial',
      '--data-dir=data',
      '--logger=zap',
      '--log-level=warn',
      '--listen-client-urls=unix://client:0',
      '--advertise-client-urls=unix://client:0',
      '--listen-peer-urls=unix://peer:0',
      '--initial-advertise-peer-urls=unix://peer:0',
      `--initial-cluster=trial=unix://peer:0,other=https://127.0.0.1:${port}`,
      '--initial-cluster-state=existing',
      // etcd derives its timeout for connections from this.
      '--election-timeout=30000',
      '--peer-trusted-ca-file=ca.pem',
    ],
    cwd,
    env,
    onLine: (line) => {
      complaint ??= /\b(?:x509|asn1|tls|ecdsa|rsa|ed25519): (?:[^"\\]|\\.){1,300}/
        .exec(line)?.[0]
        .replaceAll('\\"', '"');
    },
  });
  const timer = setTimeout(() => running.signal('SIGKILL'), TRIAL_MS_MAX);
  const { code, signal } = await running.exit;
  clearTimeout(timer);
  if (complaint !== undefined) return { kind: 'refused', why: complaint };
  return { kind: 'unknown', why: `${program} ended with ${signal ?? `code ${code}`} before it connected` };
}
