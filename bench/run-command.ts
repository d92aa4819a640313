import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PROGRAM } from '../test/built-program.ts';

export interface Run {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly peakMb: number;
}

interface RunOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly entry?: string;
}

/** Runs etcd-mesos, which writes its own usage to a file in `directory` when it exits. */
export async function runCommand(
  directory: string,
  args: readonly string[],
  { environment = {}, entry = PROGRAM }: RunOptions = {},
): Promise<Run> {
  const usageFile = join(directory, 'usage');
  const report = `import fs from 'node:fs'; process.on('exit', () => fs.writeFileSync(${JSON.stringify(usageFile)}, JSON.stringify(process.cpuUsage()) + '\\n' + fs.readFileSync('/proc/self/status')))`;
  const startedMs = performance.now();
  const child = spawn(
    process.execPath,
    [`--import=data:text/javascript,${encodeURIComponent(report)}`, entry, ...args],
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

  const [cpu = '', ...status] = (await readFile(usageFile, 'utf8')).split('\n');
  const { user, system } = JSON.parse(cpu) as NodeJS.CpuUsage;
  const peakKb = Number(/^VmHWM:\s+(\d+)/m.exec(status.join('\n'))?.[1]);
  return { seconds, cpuSeconds: (user + system) / 1e6, peakMb: peakKb / 1024 };
}
