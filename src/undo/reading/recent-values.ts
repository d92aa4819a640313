import { EtcdError } from '../../etcd/port.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import { asEntry, type Entry } from '../history/entry.ts';
import type { History } from '../history/history.ts';
import { selectionOf } from '../history/selection.ts';

interface Sources {
  readonly history: History;
  readonly epoch: number;
  /** `null` unless the cluster is known to have the epoch's revisions. */
  readonly client: UndoClient | null;
}

/** Reads one key as it was. etcd keeps the last minutes itself, and only beyond them may a full backup be needed. */
export async function readKeyAt(
  key: Buffer,
  revision: bigint,
  { history, epoch, client }: Sources,
): Promise<Entry | undefined> {
  try {
    if (client !== null) return (await client.get([key], history.signal, revision)).map(asEntry)[0];
  } catch (error) {
    if (!(error instanceof EtcdError && error.code === 'compacted')) throw error;
  }

  const plan = await history.plan(String(revision), epoch);
  for await (const entry of await history.keysAt(plan, selectionOf({ kind: 'key', text: key }))) return entry;
  return undefined;
}
