import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, statfsSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { openSmallDisk } from '../small-disk.ts';
import { clock, runUntilStopped, until } from '../wait.ts';

export const AILMENTS = ['hangs', 'crawls', 'is full', 'fails'] as const;
export type Ailment = (typeof AILMENTS)[number];

/** A real backup location, which is slow enough for a test to catch it in the middle of an object. */
export interface AilingLocation {
  /** The options that name it. `prefix` is `archive` or `archive-copy`. */
  flags(prefix: string): Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string>>;
  /** Whether a full backup is arriving. */
  isReceiving(): boolean;
  /** Resolves with the function that ends the ailment. */
  ail(ailment: Ailment): Promise<() => Promise<void>>;
}

const MIB = 1024 * 1024;
const USUAL_BYTES_PER_MS = (16 * MIB) / 1_000;
const CRAWL_BYTES_PER_MS = MIB / 2 / 1_000;
const DISK_BYTES = 2_048 * MIB;
const WAIT_MS = 30_000;
const ARRIVING_MS = 2_000;
const run = promisify(execFile);

/** A mount whose server can be stopped and killed, as that of a network file system. */
export async function mountDirectory(context: TestContext, parent: string): Promise<AilingLocation> {
  skipWithout(context, 'bindfs');
  const disk = await openSmallDisk(parent, { sizeBytes: DISK_BYTES });
  skipUnless(context, disk !== null && existsSync('/dev/fuse'), 'the right to mount');
  const source = disk?.path ?? '';
  const mountPoint = mkdtempSync(join(parent, 'mount-'));

  const mount = async (): Promise<ChildProcess> => {
    const rates = ['write', 'read'].map((way) => `--${way}-rate=${Math.round(USUAL_BYTES_PER_MS * 1_000)}`);
    // Between two mounts, the service may take the bare folder for an emptied location, and begin to fill it again.
    const flags = ['-f', '-o', 'nonempty', ...rates];
    const child = spawnInOwnSession(['bindfs', ...flags, source, mountPoint], process.env);
    await until('the mount', WAIT_MS, () => run('mountpoint', [mountPoint]));
    return child;
  };
  let server = await mount();

  const unmount = async (): Promise<void> => {
    server.kill('SIGKILL');
    await run('umount', ['--lazy', '--no-canonicalize', mountPoint]);
  };
  context.onTestFinished(() => unmount().finally(() => disk?.close()));

  const resize = (sizeBytes: number) => run('mount', ['-o', `remount,size=${sizeBytes}`, source]);
  const usedBytes = (): number => {
    const { blocks, bfree, bsize } = statfsSync(source);
    return (blocks - bfree) * bsize;
  };

  const ailments: Record<Ailment, () => Promise<() => Promise<void>>> = {
    hangs: async () => {
      server.kill('SIGSTOP');
      return async () => void server.kill('SIGCONT');
    },
    crawls: async () =>
      runUntilStopped(async (signal) => {
        while (!signal.aborted) {
          server.kill('SIGSTOP');
          await clock.sleep(500, signal);
          server.kill('SIGCONT');
          await clock.sleep(10, signal);
        }
      }),
    'is full': async () => {
      await until('the disk has shrunk', WAIT_MS, () => resize(usedBytes() + MIB));
      // A failed upload frees its room again.
      const stop = runUntilStopped(async (signal) => {
        for (; !signal.aborted; await clock.sleep(200, signal))
          await resize(usedBytes()).catch(() => undefined);
      });
      return async () => void (await stop().then(() => resize(DISK_BYTES)));
    },
    fails: async () => {
      server.kill('SIGKILL');
      return async () => {
        await unmount();
        server = await mount();
      };
    },
  };

  const drafts = join(source, '.drafts');
  const isArriving = (name: string): boolean => {
    const { size = 0, mtimeMs = 0 } = statSync(join(drafts, name), { throwIfNoEntry: false }) ?? {};
    // A server that was killed leaves its draft behind.
    return size >= MIB && Date.now() - mtimeMs < ARRIVING_MS;
  };
  return {
    flags: (prefix) => ({ [prefix]: mountPoint }),
    environment: {},
    isReceiving: () => readdirSync(drafts).some(isArriving),
    ail: (ailment) => ailments[ailment](),
  };
}

const REFUSALS = {
  'is full': { status: 507, code: 'XMinioStorageFull' },
  fails: { status: 500, code: 'InternalError' },
} as const;

/** A real S3 server behind a proxy. */
export async function serveBucket(context: TestContext): Promise<AilingLocation> {
  const program = s3ServerProgram() ?? '';
  skipUnless(context, program !== '', 'versitygw');
  const s3 = await startS3Server(program);
  let ailment: Ailment | null = null;
  let uploads = 0;

  const whileHung = async (): Promise<void> => {
    while (ailment === 'hangs') await clock.sleep(100);
  };
  async function* throttle(parts: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const part of parts) {
      await whileHung();
      await clock.sleep(part.byteLength / (ailment === 'crawls' ? CRAWL_BYTES_PER_MS : USUAL_BYTES_PER_MS));
      yield part;
    }
  }

  const forward = async (incoming: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method, url: path, headers } = incoming;
    await whileHung();

    if (ailment === 'fails' || (ailment === 'is full' && method === 'PUT')) {
      const { status, code } = REFUSALS[ailment];
      await once(incoming.resume(), 'end');
      response.writeHead(status).end(`<Error><Code>${code}</Code><Message>it ${ailment}</Message></Error>`);
      return;
    }

    const upstream = request({ host: '127.0.0.1', port: s3.port, method, path, headers });
    const [[answer]] = await Promise.all([
      once(upstream, 'response') as Promise<[IncomingMessage]>,
      pipeline(incoming, throttle, upstream),
    ]);
    await pipeline(answer, throttle, response.writeHead(answer.statusCode ?? 500, answer.headers));
  };

  const proxy = createServer((incoming, response) => {
    const isUpload = Number(Number(incoming.headers['content-length']) >= MIB);
    uploads += isUpload;
    void forward(incoming, response)
      .catch(() => response.destroy())
      .finally(() => {
        uploads -= isUpload;
      });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(async () => {
    ailment = null;
    proxy.close().closeAllConnections();
    await s3.close();
  });

  return {
    flags: (prefix) => ({
      [prefix]: `s3://${s3.bucket}/${prefix}`,
      [`${prefix}-s3-endpoint`]: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      [`${prefix}-s3-path-style`]: 'true',
    }),
    environment: s3.environment,
    isReceiving: () => uploads > 0,
    ail: async (next) => {
      ailment = next;
      return async () => {
        ailment = null;
      };
    },
  };
}
