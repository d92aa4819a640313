import { readdirSync, readFileSync } from 'node:fs';

/** Reads a file of a process. It is empty if the process has ended. */
export function fileOf(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

const statOf = (pid: number): readonly string[] => fileOf(pid, 'stat').replace(/.*\) /s, '').split(' ');
export const isRunning = (pid: number): boolean => !['', 'Z'].includes(statOf(pid)[0] ?? '');
export const parentOf = (pid: number): number => Number(statOf(pid)[1]);
export const groupOf = (pid: number): number => Number(statOf(pid)[2]);

/** The running processes whose command line contains `text`. */
export function processesWith(text: string): readonly number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && isRunning(pid) && fileOf(pid, 'cmdline').includes(text));
}

export function descendantsOf(ancestor: number, text: string): readonly number[] {
  const descends = (pid: number): boolean => pid > 0 && (pid === ancestor || descends(parentOf(pid)));
  return processesWith(text).filter(descends);
}
