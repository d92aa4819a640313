import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

/** The bundle that users run. Tests start it because it loads several times faster than the sources. */
export const PROGRAM = join(import.meta.dirname, '../dist/etcd-mesos.js');

/** Vitest's global setup: rebuilds {@link PROGRAM} if the sources have changed. */
export function setup(): void {
  execFileSync(process.execPath, [join(import.meta.dirname, '../scripts/build.ts')], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}
