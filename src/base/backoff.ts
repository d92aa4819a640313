/**
 * Returns the delay after `failures` consecutive failures. The delay starts at `firstMs` and doubles with each further
 * failure, up to `maxMs`. Returns 0 if `failures` is less than 1.
 */
export function backoffMs(failures: number, firstMs: number, maxMs: number): number {
  return failures < 1 ? 0 : Math.min(maxMs, firstMs * 2 ** (failures - 1));
}
