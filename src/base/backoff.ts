/**
 * Returns how long to wait after `failures` consecutive failures: `firstMs` after the first one, then twice as long
 * each time, up to `maxMs`. Returns 0 if `failures` is less than 1.
 */
export function backoffMs(failures: number, firstMs: number, maxMs: number): number {
  return failures < 1 ? 0 : Math.min(maxMs, firstMs * 2 ** (failures - 1));
}
