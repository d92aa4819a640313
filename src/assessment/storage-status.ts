import type { PublishedStorage } from '../protocol/api/archive-view.ts';
import { asDetail, highlight, type StatusLine, statusLine } from './phrase.ts';

export const NO_FENCE =
  'the server cannot fence, because it lacks If-None-Match: two schedulers that write at once can damage the log';

/** What an operator should know of the way in which a place stores its log. */
export function storageLines(label: string, storage: PublishedStorage | undefined): readonly StatusLine[] {
  if (storage === undefined) return [];
  const { canFence, packedUpTo, problem } = storage;
  return [
    packedUpTo ? `packed up to segment ${packedUpTo}` : '',
    problem === undefined
      ? ''
      : highlight(`packing or upgrading has failed, and is tried again: ${problem}`, 'warning'),
    canFence ? '' : highlight(NO_FENCE, 'warning'),
  ].flatMap((text) => (text === '' ? [] : asDetail(statusLine(label, text))));
}
