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
