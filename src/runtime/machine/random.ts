import type { Random } from '../../base/ports.ts';

/** This generator is not cryptographically secure. */
export function createSystemRandom(): Random {
  return { next: () => Math.random() };
}
