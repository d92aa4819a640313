import { accessSync, constants, existsSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { ZOOKEEPER_JAR } from './zookeeper-server.ts';

declare module 'vitest' {
  interface TaskMeta {
    /** For the summary of scripts/check. Vitest's JSON results lack the reason of a skip. */
    unmetRequirement?: string;
  }
}

/** Skips the test with a reason if one of these programs is not in PATH. */
export function skipWithout(context: TestContext, ...programs: readonly string[]): void {
  for (const program of programs) skipUnless(context, findProgram(program) !== null, `${program} in PATH`);
}

/** Returns true if any of these programs is missing from PATH. Logs the missing programs. */
export function lacks(...programs: readonly string[]): boolean {
  const missing = programs.filter((program) => findProgram(program) === null);
  if (missing.length > 0) console.log(`tests are skipped: not in PATH: ${missing.join(', ')}`);
  return missing.length > 0;
}

/** Returns true, and logs the reason, if Java or Debian's ZooKeeper package is not installed. */
export function lacksZooKeeper(): boolean {
  if (lacks('java')) return true;
  if (existsSync(ZOOKEEPER_JAR)) return false;
  console.log(`tests are skipped: no ZooKeeper: ${ZOOKEEPER_JAR} does not exist`);
  return true;
}

/** Searches PATH for the program. Returns its path, or `null` if it is not found. */
export function findProgram(program: string): string | null {
  const folders = (process.env['PATH'] ?? '').split(':');
  return folders.map((folder) => join(folder, program)).find(isExecutable) ?? null;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Skips the test and logs the unmet requirement if `isPossible` is false. */
export function skipUnless(context: TestContext, isPossible: boolean, requirement: string): void {
  if (isPossible) return;
  console.log(`tests are skipped: unmet requirement: ${requirement}`);
  context.task.meta.unmetRequirement = requirement;
  context.skip(`unmet requirement: ${requirement}`);
}
