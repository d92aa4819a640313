import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { readProcessTable } from '../../src/local/containers/process-table.ts';

/** Lists the local processes whose command line, working directory or open files refer to `directory`. */
export function processesIn(directory: string): readonly string[] {
  return [...readProcessTable().keys()].flatMap((pid) => {
    if (pid === process.pid) return [];
    const command = attempt(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')) ?? '';
    const paths = [command, attempt(() => readlinkSync(`/proc/${pid}/cwd`)), ...openFiles(pid)];
    return paths.some((path) => path?.includes(directory) === true) ? [`${pid} ${command}`] : [];
  });
}

function openFiles(pid: number): readonly (string | null)[] {
  const names = attempt(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return names.map((name) => attempt(() => readlinkSync(`/proc/${pid}/fd/${name}`)));
}

/** Returns `null` if the read fails, which happens when the process has just exited. */
function attempt<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
