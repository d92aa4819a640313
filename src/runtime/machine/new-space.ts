import { setFlagsFromString } from 'node:v8';

/**
 * Keeps V8's young generation at its initial 1 MiB instead of letting it grow to 16 MiB. V8 collects the young
 * generation only when it is full, so a larger size keeps unused buffers in memory for longer. The limit saves about 80
 * MB during a full backup or a flood of offers, at no CPU cost (`npm run bench -- archive` or `-- offers`).
 *
 * Call this at startup. The setting is process-wide and affects only later allocations.
 */
export function keepNewSpaceSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}
