import { createHash } from 'node:crypto';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { printable } from '../../base/printable-text.ts';
import { type TimelineEntry, type TimelineEvent, timelineEntrySchema } from '../../protocol/api/timeline.ts';
import { shareableText } from '../../protocol/shareable-log.ts';

/* The timeline as a value: how it grows, what it forgets, and the form in which it is stored. */

export type Entries = readonly TimelineEntry[];
type Unnumbered = Omit<TimelineEntry, 'id' | 'sequence'>;

/** The timeline keeps this many events with a level, and as many steps. Steps therefore never push out an event. */
export const ENTRIES_MAX = 200;
/** An event is flapping once it has this many entries, and comes back within {@link FLAP_MS} of each. */
const FLAP_ENTRIES = 5;
const FLAP_MS = 15 * 60_000;
/** With these limits, a batch fits into an entry of the state store's log whatever its characters are. */
export const BATCH_ENTRIES_MAX = 16;
const TEXT_CHARACTERS_MAX = 200;
const REASON_CHARACTERS_MAX = 600;

export function entryOf(event: TimelineEvent, atMs: number): Unnumbered {
  const cut = (text: string, max: number): string =>
    printable(text.length > max ? `${text.slice(0, max)}…` : text);
  const text = cut(shareableText(event.text), TEXT_CHARACTERS_MAX);
  return {
    ...event,
    text,
    reason: cut(shareableText(event.reason), REASON_CHARACTERS_MAX),
    count: 1,
    firstAtMs: atMs,
    atMs,
  };
}

/** Adds an entry. If its event is flapping, the entry takes the place of the last one, and counts both. */
export function withEntry(entries: Entries, entry: Unnumbered): Entries {
  const sequence = (entries.at(-1)?.sequence ?? -1) + 1;
  const repeated = repeatedBy(entry, entries);
  if (repeated === undefined) return newest([...entries, { ...entry, id: sequence, sequence }]);
  const { id, firstAtMs, count } = repeated;
  const others = entries.filter((other) => other !== repeated);
  return [...others, { ...entry, id, sequence, firstAtMs, count: count + entry.count }];
}

function repeatedBy(entry: Unnumbered, entries: Entries): TimelineEntry | undefined {
  // Counters, ports and IDs change from one repetition to the next.
  const shapeOf = ({ text }: Unnumbered): string => text.replace(/[\da-f]*\d[\da-f]*/g, '0');
  const shape = shapeOf(entry);
  const same = entries
    .filter((other) => other.slot === entry.slot && other.level === entry.level && shapeOf(other) === shape)
    .slice(-FLAP_ENTRIES);
  const isClose = (other: TimelineEntry, at: number): boolean =>
    Math.abs((same[at + 1] ?? entry).firstAtMs - other.atMs) < FLAP_MS;
  return same.length === FLAP_ENTRIES && same.every(isClose) ? same.at(-1) : undefined;
}

function newest(entries: Entries): Entries {
  const kinds = Map.groupBy(entries, ({ level }) => level === undefined);
  return [...kinds.values()]
    .flatMap((kind) => kind.slice(-ENTRIES_MAX))
    .toSorted((left, right) => left.sequence - right.sequence);
}

const batchSchema = z.object({
  cluster: z.string(),
  /** The generation of the scheduler that wrote the batch. */
  generation: z.number(),
  /** The generation of the last batch that this scheduler found when it read the log. */
  follows: z.number(),
  entries: z.array(timelineEntrySchema),
});
const CHECKSUM_LENGTH = 16;
const checksumOf = (json: string): string =>
  createHash('sha256').update(json).digest('hex').slice(0, CHECKSUM_LENGTH);

export function encodeBatch(batch: z.infer<typeof batchSchema>): string {
  const json = JSON.stringify(batch);
  return checksumOf(json) + json;
}

export interface StoredTimeline {
  readonly entries: Entries;
  /** The number of the last batch that has the entry, keyed by the entry's ID. */
  readonly batchOf: ReadonlyMap<number, number>;
  readonly damaged: number;
  /** The generation of the last batch that was used. */
  readonly generation: number;
}

/**
 * Reads the log, in which a later version of an entry replaces an earlier one. Skips the batches of other clusters,
 * because an uninstall by an older release leaves the log behind. Also skips the late batches of a deposed scheduler,
 * whose IDs its successor has used. A lower generation that has read the higher one is not late: the generations start
 * again if the cluster record is lost.
 */
export function decodeBatches(cluster: string, batches: readonly string[]): StoredTimeline {
  const entries = new Map<number, TimelineEntry>();
  const batchOf = new Map<number, number>();
  let damaged = 0;
  let generation = 0;
  for (const [number, text] of batches.entries()) {
    const json = text.slice(CHECKSUM_LENGTH);
    const batch = text.startsWith(checksumOf(json)) ? batchSchema.safeParse(jsonOf(json)).data : undefined;
    if (batch === undefined) damaged += 1;
    if (batch?.cluster !== cluster || (batch.generation < generation && batch.follows !== generation))
      continue;
    generation = batch.generation;
    for (const entry of batch.entries) {
      entries.set(entry.id, entry);
      batchOf.set(entry.id, number);
    }
  }
  const sorted = [...entries.values()].toSorted((left, right) => left.sequence - right.sequence);
  return { entries: newest(sorted), batchOf, damaged, generation };
}
