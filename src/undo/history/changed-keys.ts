import { hashOf, KeyPositions } from '../../backup/backend/key-positions.ts';
import type { RevisionChanges } from './changes.ts';
import type { KeyChange } from './key-changes.ts';

/** Whether a key exists after some changes, or `null` if they did not touch it. */
export type ChangedKeys = (key: Buffer) => boolean | null;

const [DELETED, PRESENT] = [0, 1];

/** Collects the selected keys that an unbroken part of the log changes. */
export async function changedKeysIn(
  part: AsyncIterable<RevisionChanges>,
  visit?: (change: KeyChange) => void,
): Promise<ChangedKeys> {
  const keys = new KeyPositions();
  for await (const { events } of part) {
    for (const event of events) {
      keys.set(keys.add(event.key, hashOf(event.key)), event.change === 'deleted' ? DELETED : PRESENT);
      visit?.(event);
    }
  }

  return (key) => {
    const number = keys.find(key, hashOf(key));
    return number < 0 ? null : keys.positionOf(number) === PRESENT;
  };
}
