import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { type Server, startServer } from '../../follow/server.ts';
import { until } from '../../wait.ts';
import { listAll, put, writeRound } from './etcdctl.ts';
import { isAtLeast, type Moment } from './sample.ts';

export const WAIT_MS_MAX = 60_000;
/** Reads "test" in hexadecimal. */
export const TEST_KEY = '7e57'.repeat(16);

/** The fields that the views of all releases have. */
interface ArchiveView {
  readonly archivedRevision: string;
  readonly seenRevision: string;
  readonly spooledBytes: number;
  readonly lastFull: object | null;
}

/** A scheduler or a follower, and its etcd. */
export interface Archiver {
  readonly etcdUrl: () => string;
  readonly archive: () => Promise<ArchiveView>;
  readonly stop: () => Promise<unknown>;
}

/** A directory in which a release is installed and runs. What the release stores names no other path. */
export class Workshop {
  readonly context: TestContext;
  readonly release: string;
  readonly home: string;
  readonly env: Record<string, string>;
  #rounds = 0;

  constructor(context: TestContext, release: string, home: string) {
    this.context = context;
    this.release = release;
    this.home = home;
    this.env = {
      HOME: home,
      PATH: `${home}/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
      AWS_EC2_METADATA_DISABLED: 'true',
    };
  }

  get program(): readonly [string, string] {
    return [this.path('bin/node'), this.path('dist/etcd-mesos.js')];
  }

  isSince(release: string): boolean {
    return isAtLeast(this.release, release);
  }

  path(name: string): string {
    return join(this.home, name);
  }

  /** Returns the file's path. */
  write(name: string, text: string): string {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), text, { mode: 0o600 });
    return this.path(name);
  }

  /** Puts a file or folder into the sample. */
  keep(name: string, source: string = this.path(name)): void {
    const filter = (file: string): boolean => !/(\/artifacts|\/reserve|\.sock|\.sgwtmp)$/.test(file);
    cpSync(source, join(this.path('sample'), name), { recursive: true, filter });
  }

  async run(...args: readonly string[]): Promise<string> {
    const [node, entry] = this.program;
    const options = { env: this.env, cwd: this.home, timeout: WAIT_MS_MAX };
    return (await promisify(execFile)(node, [entry, ...args], options)).stdout;
  }

  serve(...args: readonly string[]): Server {
    const server = startServer(this.context, [...this.program, ...args], this.env);
    this.context.onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') console.log(server.output());
    });
    return server;
  }

  /** Makes some writes, and returns what etcd then holds. */
  async #writeMoment({ etcdUrl }: Archiver, epoch: number): Promise<Moment> {
    this.#rounds += 1;
    await writeRound(etcdUrl(), this.#rounds);
    return { epoch, ...(await listAll(etcdUrl())) };
  }

  async archiveMoment(archiver: Archiver, epoch = 1): Promise<Moment> {
    await until('a full backup', WAIT_MS_MAX, async () => (await archiver.archive()).lastFull);
    const moment = await this.#writeMoment(archiver, epoch);
    await awaitArchived(archiver, moment.revision);
    return moment;
  }

  /** Takes the folder `archive` away until the archiver has spooled some writes and has stopped, and then keeps it. */
  async spoolMoment(archiver: Archiver, epoch = 1): Promise<Moment> {
    renameSync(this.path('archive'), this.path('archive-away'));
    this.write('archive', '');
    await until('the spool', WAIT_MS_MAX, async () => {
      await put(archiver.etcdUrl(), 'overwritten', 'while the archive is away');
      return (await archiver.archive()).spooledBytes > 0;
    });

    const moment = await this.#writeMoment(archiver, epoch);
    await until(
      'the last write',
      WAIT_MS_MAX,
      async () => (await archiver.archive()).seenRevision === moment.revision,
    );
    await archiver.stop();

    rmSync(this.path('archive'));
    renameSync(this.path('archive-away'), this.path('archive'));
    this.keep('archive');
    return moment;
  }
}

async function awaitArchived({ archive }: Archiver, revision: string): Promise<void> {
  await until(
    `revision ${revision}`,
    WAIT_MS_MAX,
    async () => (await archive()).archivedRevision === revision,
  );
}

export async function readView<T>(
  server: Server,
  url: string,
  token?: string,
): Promise<T & { archive: ArchiveView }> {
  server.assertRunning();
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const response = await fetch(url, { headers, signal: AbortSignal.timeout(WAIT_MS_MAX) });
  return (await response.json()) as T & { archive: ArchiveView };
}
