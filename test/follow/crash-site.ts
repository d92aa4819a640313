import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  cpSync,
  type Dirent,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { zstdDecompressSync } from 'node:zlib';
import { expect, type TestContext } from 'vitest';
import type { RemovalPlan } from '../../src/backup/upkeep/retention.ts';
import { PROGRAM } from '../built-program.ts';
import { blocksUnder } from '../manual/command-blocks.ts';
import { skipUnless } from '../needs.ts';
import { openSmallDisk } from '../small-disk.ts';
import { WAIT_MS_MAX } from './server.ts';
import type { Trial } from './trial.ts';

/*
 * The places of one follower, and a judge of what they hold that knows no format of ours. In a log, zstd
 * stores random bytes as they are, so a place holds a write if one of its files has that write's mark.
 */

export const LOCATIONS = ['first', 'second'] as const;
export type LocationName = (typeof LOCATIONS)[number];
export type PlaceName = LocationName | 'spool';

const MARK_BYTES = 16;
const DISK_BYTES = 4 * 1024 * 1024;
/** More than a page, so that a full disk never gets the mark of a write that it cuts off. */
const PADDING_BYTES = 5_000;

/** The mark is random too, because compression would shorten one that resembles the last. */
export function createValue(): Buffer {
  return randomBytes(PADDING_BYTES + MARK_BYTES);
}

/** A crash can leave a draft, or the data of a full backup that was never completed. Neither was saved. */
function isUnfinished({ parentPath, name }: Dirent): boolean {
  return parentPath.endsWith('.drafts') || (name === 'data' && !existsSync(join(parentPath, 'full.json')));
}

function contentOf({ parentPath, name }: Dirent): Buffer {
  const stored = readFileSync(join(parentPath, name));
  return name === 'data' ? zstdDecompressSync(stored) : stored;
}

export class CrashSite {
  readonly config: string;
  readonly paths: Readonly<Record<PlaceName, string>>;
  /** The values of the writes so far. */
  readonly values: Buffer[] = [];
  readonly #trial: Trial;
  readonly #unmounted = new Set<LocationName>();

  /** @param hasStateDir whether `follower.json` names the state directory */
  static async create(context: TestContext, trial: Trial, hasStateDir: boolean): Promise<CrashSite> {
    const mount = async (): Promise<string> => {
      const disk = await openSmallDisk(trial.setUp.directory, { sizeBytes: DISK_BYTES });
      skipUnless(context, disk !== null, 'the right to mount');
      const { path, close } = disk ?? expect.unreachable();
      context.onTestFinished(close);
      return path;
    };

    const stateDir = trial.path(hasStateDir ? 'state' : '.local/state/etcd-mesos/follower');
    const site = new CrashSite(trial, {
      first: await mount(),
      second: await mount(),
      spool: join(stateDir, 'spool'),
    });
    context.onTestFinished(() => {
      for (const location of LOCATIONS) site.mount(location);
    });

    const options = {
      endpoints: trial.member.url,
      ...trial.setUp.client,
      archive: site.paths.first,
      'archive-copy': site.paths.second,
      'archive-key-file': 'none',
      ...(hasStateDir && { 'state-dir': stateDir }),
    };

    mkdirSync(site.config);
    writeFileSync(join(site.config, 'follower.json'), JSON.stringify(options));
    return site;
  }

  private constructor(trial: Trial, paths: CrashSite['paths']) {
    this.#trial = trial;
    this.paths = paths;
    this.config = trial.path('etcd-backup');
  }

  fill(location: LocationName): void {
    const fill = (): void =>
      writeFileSync(this.#filler(location), Buffer.alloc(DISK_BYTES + 1), { flag: 'a' });
    expect(fill).toThrow('ENOSPC');
  }

  makeRoom(location: LocationName): void {
    rmSync(this.#filler(location), { force: true });
  }

  /** Shows an empty mount point in place of the disk, which keeps its files. */
  unmount(location: LocationName): void {
    if (this.#unmounted.has(location)) return;

    execFileSync('mount', ['--bind', mkdtempSync(this.#trial.path('bare-')), this.paths[location]]);
    this.#unmounted.add(location);
  }

  mount(location: LocationName): void {
    if (this.#unmounted.delete(location)) execFileSync('umount', ['--lazy', this.paths[location]]);
  }

  /** Takes a snapshot of the location. The returned function goes back to it. */
  remember(location: LocationName): () => void {
    const snapshot = mkdtempSync(this.#trial.path('snapshot-'));
    cpSync(this.paths[location], snapshot, { recursive: true });

    return () => {
      this.mount(location);
      this.empty(location);
      cpSync(snapshot, this.paths[location], { recursive: true });
    };
  }

  empty(location: LocationName): void {
    const path = this.paths[location];
    for (const name of readdirSync(path)) rmSync(join(path, name), { recursive: true });
  }

  hasArchive(location: LocationName): boolean {
    return existsSync(join(this.paths[location], 'archive.json'));
  }

  /** Returns the oldest revision that can still be restored, or `null` if no full backup was deleted. */
  async prune(location: LocationName, sinceMs: number): Promise<number | null> {
    const archive = this.paths[location];
    const flags = { archive, keep: `${Math.floor((Date.now() - sinceMs) / 1000)}s`, 'keep-fulls': '1' };
    const { fulls } = JSON.parse(await this.#trial.run('backup prune --yes --json', flags)) as RemovalPlan;
    if (fulls.length === 0) return null;

    const [oldest] = await this.#trial.listRanges({ archive });
    return oldest?.from ?? expect.unreachable(`nothing is left in ${archive}`);
  }

  /** Returns the number of the last write that a place holds, or 0. Throws if a file vanishes meanwhile. */
  lastWriteIn(place: PlaceName): number {
    const path = this.paths[place];
    if (!existsSync(path)) return 0;

    let last = 0;
    for (const entry of readdirSync(path, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile() || isUnfinished(entry)) continue;

      const content = contentOf(entry);
      const index = this.values.findLastIndex((value) => content.includes(value.subarray(-MARK_BYTES)));
      last = Math.max(last, index + 1);
    }
    return last;
  }

  /** Returns the newest revision that `backup list` shows, as the page tells the operator to find it. */
  findListedRevision(): string | undefined {
    const { output } = this.#runShell(`etcd-mesos backup list --config ${this.config}`);
    const ends = output.matchAll(/can be restored: .*?(\d+) \([^)]+\)$/gm);
    return Array.from(ends, ([, revision]) => Number(revision))
      .sort((one, other) => other - one)[0]
      ?.toString();
  }

  /** Runs step 2 of the page's restore for a member of the trial. */
  runPageRestore(member: Trial['member'], revision: string): { code: number | null; output: string } {
    const blocks = blocksUnder('docs/any-etcd.md', 'Restore the whole cluster');
    const block =
      blocks.find(({ commands }) => commands.includes('etcd-mesos restore')) ?? expect.unreachable();

    const commands = block.commands
      .replace('REVISION=554', `REVISION=${revision}`)
      .replaceAll('cp1', member.name)
      .replaceAll('https://10.0.0.1:2380', member.peerUrl)
      .replaceAll('/etc/etcd-backup', this.config)
      .replaceAll('/var/lib/etcd', member.identity['data-dir'] ?? '');
    return this.#runShell(commands);
  }

  #runShell(commands: string): { code: number | null; output: string } {
    const script = `exec 2>&1; etcd-mesos() { "${process.execPath}" "${PROGRAM}" "$@"; }\n${commands}`;
    const env = { ...this.#trial.env, PATH: process.env['PATH'] };
    const { status, stdout } = spawnSync('bash', ['-ec', script], {
      env,
      encoding: 'utf8',
      timeout: WAIT_MS_MAX,
    });
    return { code: status, output: stdout };
  }

  #filler(location: LocationName): string {
    return join(this.paths[location], '.filler');
  }
}
