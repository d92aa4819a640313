import leven from 'leven';
import { ENVIRONMENT_PREFIX } from './options.ts';

/** Bounds the work for a very long word. No name is long enough to allow this many typos. */
const DISTANCE_MAX = 100;

/** Returns the closest candidate if `word` looks like a typo of it, and `null` otherwise. */
export function nearest(word: string, candidates: readonly string[]): string | null {
  const bare = bareName(word);
  let best: string | null = null;
  let least = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const distance = countTypos(bare, bareName(candidate));
    if (distance >= least) continue;
    best = candidate;
    least = distance;
  }
  if (best === null) return null;
  return least <= Math.max(1, Math.floor(bareName(best).length / 4)) ? best : null;
}

/** Normalizes a name so that `ETCD_MESOS_CLUSTER_SIZE` and `cluster-size` compare equal. */
const bareName = (name: string): string =>
  (name.startsWith(ENVIRONMENT_PREFIX) ? name.slice(ENVIRONMENT_PREFIX.length) : name)
    .toLowerCase()
    .replaceAll('_', '-');

/** Two swapped letters count once. Allowing every distance of 2 would take `HOME` for a typo of `ROLE`. */
function countTypos(left: string, right: string): number {
  const distance = leven(left, right, { maxDistance: DISTANCE_MAX });
  return distance === 2 && sortLetters(left) === sortLetters(right) ? 1 : distance;
}

const sortLetters = (name: string): string => name.split('').sort().join('');
