import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PROGRAM } from '../test/built-program.ts';

export interface Run {
  readonly seconds: number;
  readonly peakMb: number;
}

/** Runs etcd-mesos, which writes its own peak memory to a file in `directory` when it exits. */
export async function runCommand(
  directory: string,
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<Run> {
  const peakFile = join(directory, 'peak');
  const report = `import fs from 'node:fs'; process.on('exit', () => fs.writeFileSync(${JSON.stringify(peakFile)}, fs.readFileSync('/proc/self/status')))`;
  const startedMs = performance.now();
  const child = spawn(
    process.execPath,
    [`--import=data:text/javascript,${encodeURIComponent(report)}`, PROGRAM, ...args],
    {
      env: { ...process.env, ETCD_MESOS_ARCHIVE: join(directory, 'archive'), ...environment },
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  child.stdout.resume();
  const errors = child.stderr.toArray();
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== 0)
    throw new Error(`etcd-mesos ${args.join(' ')} exited with ${code}: ${(await errors).join('')}`);
  const seconds = (performance.now() - startedMs) / 1000;
  return { seconds, peakMb: Number(/^VmHWM:\s+(\d+)/m.exec(await readFile(peakFile, 'utf8'))?.[1]) / 1024 };
}
