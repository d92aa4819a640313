import { existsSync, readlinkSync, renameSync, rmSync, watch, writeFileSync } from 'node:fs';
import inspector, { type Profiler } from 'node:inspector';
import { dirname, join } from 'node:path';

/* Runs inside a scheduler, supervisor or proxy of any build, before its own code. */

/** A `.cpuprofile` of the main thread, with the CPU time of all threads. */
export interface Slice extends Profiler.Profile {
  readonly cpuSeconds: number;
}

/** A prime, so that the samples do not keep step with a load or a timer. */
export const SAMPLE_MS = 19;
/** A process that is killed loses at most this much of its profile. */
const SLICE_MS = 10_000;

/** Samples whenever the symbolic link `window` exists, and writes to the directory that it names. */
export function sampleDuring(window: string): void {
  let stop: (() => void) | null = null;
  const follow = (): void => {
    if (existsSync(window)) stop ??= startSampling(readlinkSync(window));
    else {
      stop?.();
      stop = null;
    }
  };
  watch(dirname(window), follow).unref();
  process.on('exit', () => stop?.());
  follow();
}

function startSampling(directory: string): () => void {
  const role = process.argv[2] === 'run-member' ? 'supervisor' : process.argv[2];
  const stem = join(directory, `${role}-${process.pid}`);
  const session = new inspector.Session();
  session.connect();
  session.post('Profiler.enable');
  session.post('Profiler.setSamplingInterval', { interval: 1000 * SAMPLE_MS });
  let number = 1;
  inspector.console.profile(String(number));
  let usage = process.cpuUsage();
  session.on('Profiler.consoleProfileFinished', ({ params: { title, profile } }) => {
    const { user, system } = process.cpuUsage(usage);
    usage = process.cpuUsage();
    const slice: Slice = { ...profile, cpuSeconds: (user + system) / 1e6 };
    writeFileSync(`${stem}.partial`, JSON.stringify(slice));
    renameSync(`${stem}.partial`, `${stem}.${title}.cpuprofile`);
  });
  writeFileSync(`${stem}.sampling`, '');
  const timer = setInterval(() => {
    // The slices overlap, because V8 walks the whole heap whenever its profiler starts again.
    inspector.console.profile(String(number + 1));
    inspector.console.profileEnd(String(number));
    number += 1;
  }, SLICE_MS).unref();
  return () => {
    clearInterval(timer);
    inspector.console.profileEnd(String(number));
    session.disconnect();
    rmSync(`${stem}.sampling`);
  };
}
