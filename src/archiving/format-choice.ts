import { type ArchiveFormat, FORMAT_VERSION } from '../backup/format/documents.ts';
import type { Archive } from '../backup/log/archive.ts';
import type { ArchiveStore } from '../backup/store/store-port.ts';
import { withDeadline } from '../base/deadline.ts';
import type { Shared } from './shared.ts';

/* Gives no place a format that a member's supervisor cannot read. */

export type FormatOptions = Pick<Shared, 'access' | 'passes' | 'clock'>;

/** How long a new place waits to hear from the members. */
const ANSWER_MS = 10_000;

/** Backups do not wait long for a silent member. A recovery replaces its supervisor if that is too old. */
export async function formatForNew(
  { access, passes, clock }: FormatOptions,
  store: ArchiveStore,
  signal: AbortSignal,
): Promise<ArchiveFormat> {
  await withDeadline(clock, ANSWER_MS, signal, (within) =>
    passes.first((pass) => !pass.readableFormats?.includes(null) || null, within),
  ).catch(() => signal.throwIfAborted());
  const known = (passes.newest?.readableFormats ?? []).filter((format) => format !== null);
  return lowest(preferredFormat(access, store), ...known);
}

export function preferredFormat({ format }: Shared['access'], store: ArchiveStore): ArchiveFormat {
  return lowest(format ?? FORMAT_VERSION, bestFor(store));
}

/** The format that the operator has asked for, and the one that the members allow of that now. */
export function formatsFor(
  { access, passes }: Shared,
  { store, format }: Archive,
): Record<'asked' | 'allowed', ArchiveFormat> {
  const asked = lowest(access.format ?? format, bestFor(store));
  const readable = passes.newest?.readableFormats ?? [];
  return { asked, allowed: lowest(asked, ...readable.map((one) => one ?? 1)) };
}

/** A directory has few segments, because they grow. Packs would only shut out earlier releases. */
const bestFor = (store: ArchiveStore): ArchiveFormat => (store.capabilities.usesPacks ? FORMAT_VERSION : 2);

const lowest = (first: ArchiveFormat, ...others: readonly number[]): ArchiveFormat =>
  ([1, 2] as const).find((format) => Math.min(first, ...others) <= format) ?? FORMAT_VERSION;
