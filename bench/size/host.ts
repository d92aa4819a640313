import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { scratchDirectory } from '../leftovers.ts';

/** Where backups and their tests run. The members, the proxy and the load inherit the benchmark's own cores. */
export interface JobHost {
  readonly directory: string;
  enter(pid: number): void;
}

/** @param isApart whether the jobs get the last core and a file system in memory, which stands for a host of their own */
export async function withJobHost<T>(isApart: boolean, use: (host: JobHost) => Promise<T>): Promise<T> {
  const cores = ownCores();
  if (isApart && cores.length < 2) throw new Error('separate hosts need two cores');
  const directory = scratchDirectory(isApart ? '/dev/shm' : tmpdir());
  if (isApart) pin(process.pid, cores.slice(0, -1));
  try {
    return await use({ directory, enter: (pid) => pin(pid, isApart ? cores.slice(-1) : cores) });
  } finally {
    pin(process.pid, cores);
    await rm(directory, { recursive: true });
  }
}

function pin(pid: number, cores: readonly number[]): void {
  execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cores.join(), String(pid)]);
}

function ownCores(): readonly number[] {
  const list = /^Cpus_allowed_list:\s*(.*)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '';
  return list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });
}

/** Returns a function that says for which part of the time since then the members' cores were idle. */
export function startIdleMeter(): () => number {
  const names = ownCores().map((core) => `cpu${core}`);
  const read = (): { readonly idle: number; readonly all: number } => {
    const ticks = { idle: 0, all: 0 };
    for (const line of readFileSync('/proc/stat', 'utf8').split('\n')) {
      const [name = '', ...fields] = line.split(' ');
      if (!names.includes(name)) continue;
      // The fourth and fifth are idle and waiting for a disk. Those after the eighth are parts of others.
      ticks.idle += Number(fields[3]) + Number(fields[4]);
      ticks.all += fields.slice(0, 8).reduce((sum, field) => sum + Number(field), 0);
    }
    return ticks;
  };
  const before = read();
  return () => {
    const { idle, all } = read();
    return (idle - before.idle) / (all - before.all);
  };
}
