import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';

const HASHED_MIB = 32;

/** The speed of SHA-256 decides much of the time of a recovery, a move and a backup. */
export function describeMachine(): string {
  // These are the flags on x86 and on ARM.
  const hasSha = /\b(sha_ni|sha2)\b/.test(readFileSync('/proc/cpuinfo', 'utf8'));
  const bytes = Buffer.alloc(HASHED_MIB * 2 ** 20, 1);
  const startMs = performance.now();
  createHash('sha256').update(bytes).digest();
  const rate = Math.round((1000 * HASHED_MIB) / (performance.now() - startMs));
  const sha = `${hasSha ? 'with' : 'without'} SHA instructions (SHA-256 at ${rate} MiB/s)`;
  return `machine: ${availableParallelism()} cores of ${cpus()[0]?.model}, ${sha}`;
}
