import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { Spool } from '../../src/backup/archiver/spool.ts';
import type { Batch } from '../../src/backup/format/batch.ts';
import { type Archive, beginEpoch, createArchive, type Epoch } from '../../src/backup/log/archive.ts';
import { takeFull } from '../../src/backup/log/full.ts';
import { changeRetention } from '../../src/backup/log/stored-retention.ts';
import { sealedStore } from '../../src/backup/store/sealed-store.ts';
import { archiveKeyOf } from '../../src/backup/store/sealing.ts';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createLogger } from '../../src/runtime/log/logger.ts';
import { createFakeMember } from '../backup/fake-member.ts';
import { never, sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { clock } from '../wait.ts';
import { type CliResult, runCli } from './run-cli.ts';

/** Each epoch has a full backup at this revision, and a log from there. */
const FULL_REVISION = 11;
const START_MS = Date.UTC(2026, 2, 1);

/** Each epoch has a day, and each revision a second. */
export function timeOf(epoch: number, revision: number): number {
  return START_MS + (epoch - 1) * 86_400_000 + revision * 1000;
}

export interface WrittenEpoch {
  readonly archive: Archive;
  readonly epoch: Epoch;
}

/** A configuration directory with two encrypted backup locations, each with its own key. Both begin absent. */
export class TwoLocations {
  readonly directory: string;
  readonly #owner: string;
  readonly #keys = { first: randomBytes(32).toString('hex'), second: randomBytes(32).toString('hex') };
  #restores = 0;

  constructor(context: TestContext, host: 'follower' | 'scheduler' = 'follower', more: object = {}) {
    this.directory = temporaryDirectory(context);
    this.#owner = host === 'follower' ? 'follower-a1' : 'etcd';

    const own = host === 'follower' ? { endpoints: 'http://127.0.0.1:1' } : { master: 'http://127.0.0.1:1' };
    const options = {
      ...own,
      archive: this.path('first'),
      'archive-key-file': 'first.key',
      'archive-copy': this.path('second'),
      'archive-copy-key-file': 'second.key',
      'state-dir': this.path('state'),
      ...more,
    };

    mkdirSync(this.path('config'));
    writeFileSync(
      this.path(`config/${host === 'follower' ? 'follower' : 'options'}.json`),
      JSON.stringify(options),
    );
    for (const [name, key] of Object.entries(this.#keys)) {
      writeFileSync(this.path(`config/${name}.key`), key, { mode: 0o600 });
    }
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  /** Archives an epoch up to the revision `last`. */
  async write(
    location: 'first' | 'second',
    last: number,
    { epoch: number = 1, archiveId = 'a1', authRevision = 1n } = {},
  ): Promise<WrittenEpoch> {
    const store = await this.#open(location, location);
    const archive = await createArchive(store, { archiveId, owner: this.#owner, atMs: 1 }, never);
    const birth = { epoch: number, clusterId: 'abc', parent: null, atMs: timeOf(number, 0) };
    const written = { archive, epoch: await beginEpoch(archive, birth, never) };

    const log = await sampleWriter(written, 1);
    await log.writeGap({ reason: 'begin', from: '1', to: String(FULL_REVISION) });
    for (let revision = FULL_REVISION + 1; revision <= last; revision += 1)
      await log.write(batchOf(number, revision));
    await log.close();

    const member = createFakeMember();
    member.authRevision = authRevision;
    member.write(FULL_REVISION - 1);
    const then = { ...clock, wallMs: () => timeOf(number, FULL_REVISION) };
    await takeFull(
      { ...written, generation: 1, client: member.connect(''), clock: then, reason: 'test' },
      never,
    );
    return written;
  }

  async spool(stateDir: string, written: WrittenEpoch, from: number, last: number): Promise<void> {
    const storage = { store: await this.#open(`${stateDir}/spool`, 'first'), bytesMax: 1e9 };
    const options = {
      ...written,
      storage,
      generation: 1,
      writer: 'w1',
      clock,
      logger: createLogger({ level: 'silent' }),
    };
    const spool = new Spool(options, { queued: [], kept: [] }, null);

    for (let revision = from; revision <= last; revision += 1) {
      const batch = batchOf(written.epoch.document.epoch, revision);
      await spool.add({ kind: 'batch', batch }, BigInt(revision - 1));
    }
    await spool.close();
  }

  async run(...words: readonly string[]): Promise<CliResult> {
    const environment = { HOME: this.path('home'), AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
    return await runCli([...words, '--config', this.path('config')], environment);
  }

  async restore(...words: readonly string[]): Promise<CliResult> {
    this.#restores += 1;
    return await this.run('restore', '--snapshot-file', this.path(`${this.#restores}.db`), ...words);
  }

  async #open(name: string, key: 'first' | 'second'): Promise<ArchiveStore> {
    return sealedStore(await openDirectoryArchiveStore(this.path(name)), archiveKeyOf(this.#keys[key]));
  }
}

/** Pins a full backup as a follower does at the end of an epoch. */
export async function pinEnd({ archive, epoch }: WrittenEpoch, full: string): Promise<void> {
  const number = epoch.document.epoch;
  const pins = [{ name: `end-of-epoch-${number}`, epoch: number, full, atMs: clock.wallMs() }];
  await changeRetention(archive, () => ({ pins }), never);
}

/** Opening a pipe that has no writer blocks a thread, as a dead mount does. */
export function hang(directory: string): void {
  mkdirSync(directory);
  execFileSync('mkfifo', [`${directory}/archive.json`]);
}

export function damageFulls(directory: string): void {
  const files = globSync(`${directory}/**/fulls/*/*`).filter((file) => !file.endsWith('full.json'));
  expect(files).not.toEqual([]);
  for (const file of files) writeFileSync(file, readFileSync(file).reverse());
}

function batchOf(epoch: number, revision: number): Batch {
  const revisions = sampleRevisions(BigInt(revision), BigInt(revision));
  return { atMs: timeOf(epoch, revision), leases: [], revisions };
}
