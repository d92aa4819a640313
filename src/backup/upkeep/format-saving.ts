import type { FormatSaving } from '../../protocol/api/archive-view.ts';
import { compressPiece, PIECE_BYTES } from '../format/compact-snapshot.ts';
import { fullDataKey } from '../format/object-keys.ts';
import { createSegmentEncoder, type SegmentEncoder } from '../format/segment.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { type Full, scanFulls } from '../log/full.ts';
import { databaseFile } from '../log/full-data.ts';
import { readLog } from '../log/log-reader.ts';
import { findBounds } from '../log/log-search.ts';

/* Estimates what format 2 would save, by compressing samples of an archive of format 1. */

const SAMPLES = 16;
const SAMPLE_BYTES = PIECE_BYTES / 4;
const SEGMENTS_MAX = 20;
const LOG_BYTES_MAX = 1024 * 1024;

/** Returns `null` if the epoch has no full backup yet. */
export async function estimateSaving(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<FormatSaving | null> {
  const full = (await scanFulls(archive, epoch, signal, 'recent')).sound.at(-1);
  if (full === undefined) return null;
  return {
    fullShare: await shareOfFull(archive, full, signal),
    logShare: await shareOfLog(archive, epoch, signal),
  };
}

async function shareOfFull(
  { store }: Archive,
  { name, document }: Full,
  signal: AbortSignal,
): Promise<number> {
  const file = databaseFile(store, fullDataKey(document.epoch, name), document, signal);
  const sample = Buffer.alloc(SAMPLE_BYTES);
  const stepBytes = Math.max(SAMPLE_BYTES, Math.ceil(file.sizeBytes / SAMPLES));
  let [before, after] = [0, 0];
  for (let offset = 0; offset < file.sizeBytes; offset += stepBytes) {
    const length = await file.readAt(sample, offset);
    before += length;
    after += (await compressPiece(sample.subarray(0, length))).byteLength;
  }
  return after / Math.max(1, before);
}

async function shareOfLog(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<number | null> {
  const bounds = await findBounds(archive, epoch, signal);
  if (bounds === null) return null;
  const first = Math.max(bounds.first, bounds.last - SEGMENTS_MAX);
  let encoders: readonly SegmentEncoder[] = [];
  const sizes = [0, 0];
  const count = (encode: (encoder: SegmentEncoder) => Buffer): void => {
    for (const [at, encoder] of encoders.entries()) sizes[at] = (sizes[at] ?? 0) + encode(encoder).byteLength;
  };
  for await (const item of readLog(archive, epoch, { first, signal })) {
    if (item.kind === 'segment') {
      count((encoder) => encoder.end(0));
      encoders = ([1, 2] as const).map((version) => createSegmentEncoder({ ...item.header, version }));
      count((encoder) => encoder.begin());
    } else if (item.kind === 'batch') count((encoder) => encoder.batch(item.batch));
    if ((sizes[0] ?? 0) > LOG_BYTES_MAX) break;
  }
  count((encoder) => encoder.end(0));
  const [before = 0, after = 0] = sizes;
  return before === 0 ? null : after / before;
}
