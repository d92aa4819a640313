import type { Examination } from '../../protocol/recovery/jobs.ts';
import { keyOf } from '../backend/key-value.ts';
import { firstKeyOf } from '../backend/revision-key.ts';
import type { ExaminePorts } from './build-ports.ts';
import { keyText } from './key-text.ts';
import { classifyErrors } from './unusable-source.ts';
import { WorkingCopy } from './working-copy.ts';

/** The limit of `Examination.keys`. */
const KEYS_MAX = 10;

/**
 * Salvages an old disk into a snapshot file, and lists the changes after `afterRevision`. Compacted changes cannot be
 * listed. Rejects with `UnusableSourceError` if the data is damaged.
 */
export async function examineDisk(
  afterRevision: bigint,
  ports: ExaminePorts,
): Promise<Omit<Examination, 'snapshot'>> {
  return await classifyErrors(async () => {
    const copy = await WorkingCopy.open((await ports.salvage('whole-log')).file, ports);
    const keys = new Set<string>();
    let changes = 0;
    for await (const leaf of copy.backend.keys.leaves(firstKeyOf(afterRevision + 1n))) {
      ports.signal.throwIfAborted();
      for (let index = 0; index < leaf.count; index += 1) {
        const key = keyOf(leaf.value(index));
        // A record without a key is not a change. It was written to raise the revision.
        if (key.length === 0) continue;
        changes += 1;
        if (keys.size < KEYS_MAX) keys.add(keyText(key));
      }
    }
    await copy.detach(null);
    await copy.seal();
    return { revision: String(copy.backend.revision), changes, keys: [...keys] };
  });
}
