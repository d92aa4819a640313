import type { Entry } from '../history/entry.ts';
import { plainValueOf, type Stored } from './decode.ts';
import type { Decryption } from './decryption.ts';
import { type ObjectKey, objectKeyOf } from './keys.ts';
import { readFrom, readHelmStatus } from './objects.ts';
import { helmReleaseOf } from './types.ts';

/*
 * Helm keeps a record for each version of a release. An operation first creates its record as pending, then changes the
 * objects, and then gives the record its result. Helm refuses to upgrade a release whose newest record is unfinished.
 */

export type HelmOperation = 'install' | 'upgrade' | 'rollback' | 'uninstall';

export interface HelmRecord {
  /** The start that the keys of all its versions share. */
  readonly release: string;
  readonly name: string;
  readonly version: number;
  /** `null` if the value cannot be read. */
  readonly status: string | null;
  /** What Helm had begun and not finished, as far as the value shows. */
  readonly operation: HelmOperation | null;
}

const OPERATIONS = new Map<string | null, HelmOperation>([
  ['pending-install', 'install'],
  ['pending-upgrade', 'upgrade'],
  ['pending-rollback', 'rollback'],
  ['uninstalling', 'uninstall'],
]);

const RECORD_NAME = /^sh\.helm\.release\.v1\.(.+)\.v(\d+)$/;

/** Returns `null` for any other object. */
export function readHelmRecord(
  object: ObjectKey,
  stored: Stored,
  decryption: Decryption | null,
): HelmRecord | null {
  const release = helmReleaseOf(object);
  if (release === null) return null;

  const [, name = '', version] = RECORD_NAME.exec(object.name) ?? [];
  const status = readFrom(plainValueOf(stored, decryption), readHelmStatus);
  return { release, name, version: Number(version), status, operation: OPERATIONS.get(status) ?? null };
}

/** Finds the releases that Helm was changing when the keys had these values. */
export async function findChangingReleases(
  entries: AsyncIterable<Entry>,
  etcdPrefixes: readonly string[],
  decryption: Decryption | null,
): Promise<Set<string>> {
  const newest = new Map<string, { readonly version: number; readonly isUnfinished: boolean }>();

  for await (const entry of entries) {
    const object = objectKeyOf(entry.key, etcdPrefixes);
    const record = object && readHelmRecord(object, entry, decryption);
    if (record === null || record.version < (newest.get(record.release)?.version ?? 0)) continue;

    // The value with which Helm creates a record is always pending.
    const isUnfinished = record.status === null ? entry.version === 1n : record.operation !== null;
    newest.set(record.release, { version: record.version, isUnfinished });
  }
  return new Set([...newest].flatMap(([release, { isUnfinished }]) => (isUnfinished ? release : [])));
}
