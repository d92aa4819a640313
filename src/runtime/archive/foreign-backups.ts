import { readdir } from 'node:fs/promises';
import path from 'node:path';

/* Recognises by their names the backups that other tools have written, so that a message can point to the right file. */

/** As `etcdctl`, OpenShift, K3s, Talos and Gardener name a snapshot. */
const SNAPSHOT = /\.(db|snap|snapshot)(\.\w+)?$|^(etcd-snapshot|on-demand)-|^Full-\d+-\d+-/;
/** Gardener's names have the first and the last revision. */
const GARDENER = /^(Full|Incr)-\d+-(\d+)-/;

/** Returns the snapshot in a directory whose name sorts last, or `null` if there is none. */
export async function findSnapshotIn(directory: string): Promise<string | null> {
  const names = await namesIn(directory);
  const last = names
    .filter((name) => SNAPSHOT.test(name))
    .sort()
    .at(-1);
  return last === undefined ? null : path.join(directory, last);
}

/** Counts the files beside a full backup of Gardener's that hold later writes. */
export async function countLaterDeltas(file: string): Promise<number> {
  const [, kind, revision = '0'] = GARDENER.exec(path.basename(file)) ?? [];
  if (kind !== 'Full') return 0;

  const others = (await namesIn(path.dirname(file))).map((name) => GARDENER.exec(name) ?? []);
  return others.filter(([, each, last = '0']) => each === 'Incr' && BigInt(last) > BigInt(revision)).length;
}

/** This only improves a message, so a directory that cannot be listed counts as empty. */
async function namesIn(directory: string): Promise<string[]> {
  return await readdir(directory).catch(() => []);
}
