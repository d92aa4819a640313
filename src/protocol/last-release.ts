/** An upgrade comes from this release. Older installations go through it. */
export const LAST_RELEASE = '0.9';

/** @param build begins with a version, as `0.8.0+1a2b3c` does */
export function isBeforeLastRelease(build: string): boolean {
  const release = /^\d+\.\d+/.exec(build)?.[0] ?? LAST_RELEASE;
  return release.localeCompare(LAST_RELEASE, 'en', { numeric: true }) < 0;
}
