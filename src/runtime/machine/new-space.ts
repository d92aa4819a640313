import { setFlagsFromString } from 'node:v8';

/**
 * Keeps V8's young generation at its initial 1 MiB instead of letting it grow to 16 MiB. A small young generation is
 * collected more often, so unused buffers are freed sooner. This saves about 80 MB during a full backup or a flood of
 * offers, and costs no extra CPU time. See the `archive` and `offers` benchmarks (`npm run bench`).
 *
 * Call this at startup. The setting is process-wide and affects only later allocations.
 */
export function keepNewSpaceSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}
