import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { S3Location } from '../../../src/runtime/archive/s3-client.ts';
import { findProgram } from '../../needs.ts';
import { makeCertificates } from '../../runtime/certificates.ts';
import { freePorts, until } from '../../wait.ts';
import { type S3Front, startS3Front } from './s3-front.ts';

/** A versitygw S3 server backed by a directory. `scripts/check` builds versitygw if Go is installed. */
export interface S3Server {
  /** The way that users take. */
  readonly front: S3Front;
  readonly caFile: string;
  /** Gives a command or a scheduler the credentials and the CA. */
  readonly environment: Readonly<Record<string, string>>;
  at(prefix: string): S3Location;
  /** The server's own port, for a proxy that injects faults. */
  readonly port: number;
  readonly bucket: string;
  /** The directory that contains the buckets. */
  readonly directory: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** After SIGSTOP, the server accepts connections but does not respond. Stored objects survive SIGKILL. */
  signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void;
  /** Restarts a killed server with the same port and objects. */
  start(): Promise<void>;
  close(): Promise<void>;
}

const CACHED = join(import.meta.dirname, '..', '..', '..', '.cache', 'versitygw', 'versitygw');

/** Looks for versitygw in VERSITYGW, `.cache/versitygw` and PATH. Logs a message and returns `null` if not found. */
export function s3ServerProgram(): string | null {
  const named = process.env['VERSITYGW'];
  const found = named ?? (existsSync(CACHED) ? CACHED : findProgram('versitygw'));
  if (found === null) console.log('tests are skipped: no versitygw in VERSITYGW, .cache/versitygw or PATH');
  return found;
}

/** @param flags additional versitygw flags, for example to enable TLS. */
export async function startS3Server(program: string, flags: readonly string[] = []): Promise<S3Server> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-s3-'));
  const [port = 0] = await freePorts(1);
  const credentials = { accessKeyId: 'test', secretAccessKey: 'testsecret' };
  await mkdir(join(directory, 'objects', 'bucket'), { recursive: true });
  let child: ChildProcess;
  let ended: Promise<unknown> = Promise.resolve();
  const start = async (): Promise<void> => {
    await ended;
    child = spawn(
      program,
      [
        '--quiet',
        '--keep-alive',
        '--port',
        `127.0.0.1:${port}`,
        ...flags,
        'posix',
        join(directory, 'objects'),
      ],
      {
        stdio: 'ignore',
        env: { ROOT_ACCESS_KEY: credentials.accessKeyId, ROOT_SECRET_KEY: credentials.secretAccessKey },
      },
    );
    ended = new Promise((resolve) => child.once('close', resolve));
    await until('the S3 server accepts connections', 20_000, async () => await isOpen(port));
  };
  await start();
  const { ca, key, certificate: cert, remove } = await makeCertificates('IP:127.0.0.1');
  await remove();
  const [front, caFile] = [await startS3Front(port, { key, cert }), join(directory, 'ca.pem')];
  await writeFile(caFile, ca);
  const common = { bucket: 'bucket', region: 'us-east-1', pathStyle: true, caCertificates: ca, credentials };
  return {
    front,
    caFile,
    environment: {
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: 'true',
      NODE_EXTRA_CA_CERTS: caFile,
    },
    at: (prefix) => ({ ...common, prefix, endpoint: front.endpoint }),
    port,
    bucket: 'bucket',
    directory: join(directory, 'objects'),
    credentials,
    signal: (name) => void child.kill(name),
    start,
    close: async () => {
      child.kill('SIGKILL');
      await ended;
      await front.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

async function isOpen(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
