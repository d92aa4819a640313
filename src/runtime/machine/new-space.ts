import { setFlagsFromString } from 'node:v8';

/**
 * Keeps V8's young generation at its current size instead of letting it grow to 16 MiB. A small young generation is
 * collected more often, so unused buffers are freed sooner. This saves about 80 MB during a full backup or a flood of
 * offers, and costs no extra CPU time. See the `archive` and `offers` benchmarks (`npm run bench`).
 *
 * The setting is process-wide. Later imports are slower, because V8 ignores its compile cache once a flag has changed.
 */
export function keepNewSpaceSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}

/**
 * Prepares a process with a small heap for streaming a database. V8 would otherwise mark the whole heap after every few
 * megabytes of buffers, which doubles the CPU time. The settings last for the rest of the process's life.
 */
export function collectBuffersYoung(): void {
  setFlagsFromString('--no-incremental-marking');
  // V8 collects the young generation once it has four times this many megabytes of buffers.
  setFlagsFromString('--scavenger-max-new-space-capacity-mb=4');
}
