import * as z from 'zod';
import { uint64Text } from '../../protocol/identifiers.ts';
import type { FullDocument } from '../format/documents.ts';
import { fullKey, isFullName } from '../format/object-keys.ts';
import { storedBytesOf } from '../log/full-data.ts';

/*
 * What a backup location should hold (rule F9). An entry is made after its object is stored, and struck out before it is
 * deleted. So an entry without its object is a loss. No restore needs the catalogue.
 */

/** Beyond this, the entries in the middle give way. The oldest are those of thinned and pinned backups. */
const FULLS_MAX = { oldest: 2_000, newest: 8_000 };
export const LOSSES_MAX = 1_000;

const epoch = z.number().int().min(1);

export const fullEntrySchema = z.strictObject({
  epoch,
  name: z.string().refine(isFullName),
  revision: uint64Text,
  atMs: z.number(),
  /** The size of its data. Absent if the entry comes from `thinned.json`. */
  storedBytes: z.number().optional(),
});
export type FullEntry = z.infer<typeof fullEntrySchema>;

/** A range of segments and revisions, so that packing changes nothing. */
const logEntrySchema = z.strictObject({ epoch, firstSegment: z.number().int(), lastRevision: uint64Text });
export type LogEntry = z.infer<typeof logEntrySchema>;

const lossSchema = z.strictObject({
  object: z.string(),
  problem: z.string(),
  /** The retention has passed the loss once it keeps this epoch only from a later revision on. */
  epoch,
  revision: uint64Text,
  /** Whether it stays although no check finds it any more, because the service writes over it or past it. */
  lasts: z.boolean(),
  /** Since when the present can be restored again. */
  mendedAtMs: z.number().nullable(),
  isPassed: z.boolean(),
});
export type Loss = z.infer<typeof lossSchema>;

const testSchema = z.strictObject({
  atMs: z.number(),
  /** The name of the new full backup that was tested, or `null` if it was the newest revision. */
  full: z.string().nullable(),
  revision: uint64Text,
  proofsCompared: z.number().int().min(0),
  problems: z.array(z.string()).readonly(),
});
export type RestoreTest = z.infer<typeof testSchema>;

export const testRecordSchema = z.strictObject({
  epoch,
  /** The last test of a full backup and the last test of the newest revision, in the order in which they ran. */
  tests: z.array(testSchema).readonly(),
  /** The next scheduled test is the first one after this time. `null` if there is no schedule. */
  countedFromMs: z.number().nullable(),
  /** Why the last attempt to test the newest revision had no result. */
  obstacle: z.string().nullable(),
});
/** What a service must know of its predecessors' test restores. */
export type TestRecord = z.infer<typeof testRecordSchema>;

/** `problem` is set if the backup's last test has failed. */
export const oldTestSchema = z.strictObject({ name: z.string(), problem: z.string().nullable() });
export type OldTest = z.infer<typeof oldTestSchema>;

export const catalogueSchema = z.strictObject({
  /** Only a service raises it, after comparing it with the one that it remembers. So no other change hides a step back. */
  version: z.number().int().min(0),
  /** In the order of their epochs and revisions. */
  fulls: z.array(fullEntrySchema).readonly(),
  logs: z.array(logEntrySchema).readonly(),
  losses: z.array(lossSchema).readonly(),
  /** A text says why the results are lost. */
  tests: z.union([testRecordSchema, z.string()]).nullable(),
  /** The thinned and pinned backups. The one that is tested next comes first. */
  oldTests: z.array(oldTestSchema).readonly(),
  /** Whether the location has a rule for thinning or pins, so that a lost `retention/` is noticed. */
  keepsOld: z.boolean(),
});
export type Catalogue = z.infer<typeof catalogueSchema>;

export const EMPTY_CATALOGUE: Catalogue = {
  version: 0,
  fulls: [],
  logs: [],
  losses: [],
  tests: null,
  oldTests: [],
  keepsOld: false,
};

export interface NamedFull {
  readonly name: string;
  readonly document: FullDocument;
}

export const keyOfEntry = ({ epoch: number, name }: FullEntry): string => fullKey(number, name);

export function entryOf({ name, document }: NamedFull): FullEntry {
  return {
    epoch: document.epoch,
    name,
    revision: document.revision ?? document.revisionAtLeast,
    atMs: document.finishedAtMs,
    storedBytes: storedBytesOf(document),
  };
}

export function withFulls(catalogue: Catalogue, added: readonly FullEntry[]): Catalogue {
  const byKey = new Map([...catalogue.fulls, ...added].map((entry) => [keyOfEntry(entry), entry]));
  const ordered = [...byKey.values()].sort(
    (one, other) =>
      one.epoch - other.epoch ||
      Number(BigInt(one.revision) - BigInt(other.revision)) ||
      one.name.localeCompare(other.name),
  );

  const fulls = ordered.filter((_, at) => at < FULLS_MAX.oldest || at >= ordered.length - FULLS_MAX.newest);
  return { ...catalogue, fulls };
}

/** Strikes out full backups, together with their losses. */
export function withoutFulls(catalogue: Catalogue, keys: ReadonlySet<string>): Catalogue {
  return {
    ...catalogue,
    fulls: catalogue.fulls.filter((entry) => !keys.has(keyOfEntry(entry))),
    losses: catalogue.losses.filter(({ object }) => !keys.has(object)),
  };
}

/** An entry's end only grows, and only pruning moves its start. */
export function withLog(catalogue: Catalogue, seen: LogEntry): Catalogue {
  const known = catalogue.logs.find((log) => log.epoch === seen.epoch);
  if (known !== undefined && BigInt(known.lastRevision) >= BigInt(seen.lastRevision)) return catalogue;

  const entry = { ...seen, firstSegment: known?.firstSegment ?? seen.firstSegment };
  const logs = [...catalogue.logs.filter((log) => log !== known), entry];
  return { ...catalogue, logs: logs.sort((one, other) => one.epoch - other.epoch) };
}

/** Drops the entries of a catalogue that has missed changes, so that the next listing makes them anew. */
export function withoutOutdated(catalogue: Catalogue): Catalogue {
  const lost = new Set(catalogue.losses.map(({ object }) => object));
  return { ...catalogue, fulls: catalogue.fulls.filter((entry) => lost.has(keyOfEntry(entry))), logs: [] };
}
