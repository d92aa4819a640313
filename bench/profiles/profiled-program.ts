import { existsSync, mkdirSync, readdirSync, symlinkSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildSync } from 'esbuild';
import { identify } from '../../src/local/containers/process-table.ts';
import { clock, until } from '../../test/wait.ts';
import type { Build } from '../builds.ts';
import type { Note } from '../harness.ts';
import { scratchDirectory } from '../leftovers.ts';
import { largestItems } from './largest-items.ts';

export interface ProfiledProgram {
  /** Starts the build. A scheduler with `--artifact checkout` starts its supervisors from the same file. */
  readonly entry: string;
  /** Profiles every process of `entry` during `work`, and prints their largest items. */
  profile<T>(name: string, work: () => Promise<T>): Promise<T>;
}

/** Starting a profiler stalls its process, which must not be measured. */
const START_MS = 1_000;
const WRITE_MS_MAX = 60_000;

/** Without a directory for profiles, the build runs as it is. */
export function profiledProgram(build: Build, note: Note): ProfiledProgram {
  const { profiles } = build;
  if (profiles === null) return { entry: build.entry, profile: (_name, work) => work() };
  const home = scratchDirectory(tmpdir());
  const entry = join(home, 'etcd-mesos.mjs');
  const window = join(home, 'window');
  buildSync({
    entryPoints: [join(import.meta.dirname, 'sampler.ts')],
    footer: {
      js: `sampleDuring(${JSON.stringify(window)});\nawait import(${JSON.stringify(pathToFileURL(build.entry))});`,
    },
    outfile: entry,
  });
  return {
    entry,
    profile: async (name, work) => {
      const directory = numberedDirectory(join(profiles, `${name} ${build.name}`.replaceAll(/\W+/g, '-')));
      symlinkSync(directory, window);
      await clock.sleep(START_MS);
      const result = await work().finally(() => unlinkSync(window));
      await until('the profiles', WRITE_MS_MAX, () => !readdirSync(directory).some(isStillSampling));
      note([`profiles in ${directory}`, ...largestItems(directory)].join('\n'));
      return result;
    },
  };
}

function numberedDirectory(parent: string): string {
  let number = 1;
  while (existsSync(join(parent, String(number)))) number += 1;
  const directory = join(parent, String(number));
  mkdirSync(directory, { recursive: true });
  return directory;
}

function isStillSampling(file: string): boolean {
  const pid = /-(\d+)\.sampling$/.exec(file)?.[1];
  return pid !== undefined && identify(Number(pid)) !== null;
}
