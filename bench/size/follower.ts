import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { followerViewSchema } from '../../src/protocol/api/follower-view.ts';
import { clock, freePorts, GiveUp, until } from '../../test/wait.ts';
import type { Build } from '../builds.ts';
import type { Note } from '../harness.ts';
import { scratchDirectory } from '../leftovers.ts';
import type { PlainCluster } from '../plain-cluster.ts';
import { type ProfiledProgram, profiledProgram } from '../profiles/profiled-program.ts';
import { startServer, stop } from '../scheduler-process.ts';

const STEP_MS_MAX = 20 * 60_000;
const POLL_MS = 500;

export interface RunningFollower {
  readonly pid: number;
  readonly program: ProfiledProgram;
  /** Waits until the archive has a full backup and every revision, and no job runs. */
  awaitArchived(): Promise<void>;
  backUpNow(): Promise<void>;
}

/** Runs `backup follow` with TLS and a new, encrypted archive. `use` is called after the first full backup. */
export async function withFollower(
  { urls, client, containers }: PlainCluster,
  build: Build,
  note: Note,
  use: (follower: RunningFollower) => Promise<void>,
): Promise<void> {
  const directory = scratchDirectory(tmpdir());
  const [port] = await freePorts(1);
  const options = {
    endpoints: urls.join(),
    cacert: client.caFile,
    cert: client.identityFile,
    key: client.identityFile,
    archive: 'archive',
    'archive-key-file': 'archive.key',
    'state-dir': 'state',
    port,
  };
  writeFileSync(join(directory, 'archive.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  writeFileSync(join(directory, 'follower.json'), JSON.stringify(options));

  const program = profiledProgram(build, note);
  // The launcher has settings that save memory, but it cannot load the profiler.
  const launcher = join(build.entry, '../etcd-mesos');
  const command = build.profiles === null ? [launcher] : [process.execPath, program.entry];
  const child = startServer([...command, 'backup', 'follow', `--config=${directory}`]);
  const { pid = Number.NaN } = child;
  containers.enter('follower', pid);

  const awaitArchived = async (): Promise<void> => {
    await until('the archive', STEP_MS_MAX, async () => {
      await clock.sleep(POLL_MS);
      if (child.exitCode !== null) throw new GiveUp(`the follower has exited with ${child.exitCode}`);

      const response = await fetch(`http://127.0.0.1:${port}/v1/follower`);
      const { archive, endpoints } = followerViewSchema.parse(await response.json());
      const isAtRest = archive.lastFull !== null && archive.fullWanted === null && archive.work === undefined;
      return isAtRest && endpoints.every(({ revision }) => revision === archive.archivedRevision);
    });
  };
  const backUpNow = async (): Promise<void> => {
    const words = [build.entry, 'backup', 'now', `--config=${directory}`];
    await promisify(execFile)(process.execPath, words, { timeout: STEP_MS_MAX });
  };

  try {
    await awaitArchived();
    await use({ pid, program, awaitArchived, backUpNow });
  } finally {
    await stop(child);
  }
}
