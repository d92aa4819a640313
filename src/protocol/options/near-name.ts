import { ENVIRONMENT_PREFIX } from './options.ts';

/** Returns the closest candidate if `word` looks like a typo of it, and `null` otherwise. */
export function nearest(word: string, candidates: readonly string[]): string | null {
  const bare = bareName(word);
  let best: string | null = null;
  let least = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const distance = editDistance(bare, bareName(candidate));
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

/** Counts insertions, deletions, substitutions and transpositions of adjacent letters. */
function editDistance(left: string, right: string): number {
  if (Math.abs(left.length - right.length) > 10 || left.length > 100) return 100;
  const rows = [Array.from({ length: right.length + 1 }, (_, column) => column)];
  for (let row = 1; row <= left.length; row += 1) {
    const line = [row];
    for (let column = 1; column <= right.length; column += 1) {
      const same = left[row - 1] === right[column - 1];
      const swapped =
        row > 1 && column > 1 && left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1];
      line[column] = Math.min(
        (rows[row - 1]?.[column] ?? 0) + 1,
        (line[column - 1] ?? 0) + 1,
        (rows[row - 1]?.[column - 1] ?? 0) + (same ? 0 : 1),
        swapped ? (rows[row - 2]?.[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY,
      );
    }
    rows.push(line);
  }
  return rows[left.length]?.[right.length] ?? 100;
}
