import {
  EPOCHS_PREFIX,
  epochKey,
  epochWithin,
  fullOf,
  segmentKey,
  sequenceOf,
} from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import type { Problem } from './survey.ts';

/**
 * Lists the entire archive to find missing objects. A missing `epoch.json` makes its epoch unusable, and a missing
 * segment cuts off the rest of the log. Concurrent pruning causes no false positives, because pruning deletes the
 * oldest segments first and `epoch.json` last.
 * @param known the numbers of the epochs whose `epoch.json` was read or reconstructed
 */
export async function findMissing(
  archive: Archive,
  known: ReadonlySet<number>,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { store } = archive;
  const problems: Problem[] = [];
  const exists = async (key: string): Promise<boolean> => (await store.head(key, signal)) !== null;
  let epoch = 0;
  let sequence = 0;
  for await (const { key } of store.list(EPOCHS_PREFIX, { signal })) {
    const [number, next] = [epochWithin(key), sequenceOf(key)];
    // Skip everything except log segments, `full.json` and `epoch.json`. Other files may belong to unfinished backups.
    if (number === null || (next === null && fullOf(key) === null && key !== epochKey(number))) continue;
    if (number !== epoch) {
      [epoch, sequence] = [number, 0];
      if (!known.has(epoch) && key !== epochKey(epoch) && !(await exists(epochKey(epoch)))) {
        const problem = 'is missing, so this epoch cannot be restored';
        problems.push({ object: epochKey(epoch), problem });
      }
    }
    if (next === null) continue;
    const missing = segmentKey(epoch, sequence + 1);
    // A listing may skip a segment that is created while it runs.
    const isSkipped = sequence > 0 && next > sequence + 1 && !(await exists(missing));
    if (isSkipped && (await exists(segmentKey(epoch, sequence)))) {
      const which = next === sequence + 2 ? 'is' : `and all segments up to ${next - 1} are`;
      const problem = `${which} missing, so a restore cannot reach segment ${next} or any later one`;
      problems.push({ object: missing, problem });
    }
    sequence = next;
  }
  return problems;
}
