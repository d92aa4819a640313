import { openSync, readFileSync, writeSync } from 'node:fs';
import { hasCode } from '../../base/errors.ts';
import type { JournalEntry } from './executor-protocol.ts';

export function createJournalWriter(path: string): (entry: JournalEntry) => void {
  const file = openSync(path, 'a', 0o600);
  return (entry) => {
    writeSync(file, `${JSON.stringify(entry)}\n`);
  };
}

/**
 * Returns a function that reads the journal. Each call returns only the entries added since the previous call. A
 * missing file is treated as empty.
 */
export function createJournalReader(path: string): () => readonly JournalEntry[] {
  let offset = 0;
  return () => {
    const added = readOrEmpty(path).subarray(offset);
    // The last line may not be complete.
    const complete = added.subarray(0, added.lastIndexOf(0x0a) + 1);
    offset += complete.length;
    const lines = complete.toString('utf8').split('\n');
    return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as JournalEntry);
  };
}

function readOrEmpty(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return Buffer.alloc(0);
    throw error;
  }
}
