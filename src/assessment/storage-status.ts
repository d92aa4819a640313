import { countOf } from '../base/quantities.ts';
import type { PublishedStorage } from '../protocol/api/archive-view.ts';
import { highlight, type StatusLine, statusLine } from './phrase.ts';

export const NO_FENCE =
  'the server cannot fence, because it lacks If-None-Match: two schedulers that write at once can damage the log';

/** What an operator should know of the way in which a place stores its log. */
export function storageLines(label: string, storage: PublishedStorage | undefined): readonly StatusLine[] {
  if (storage === undefined) return [];
  const { canFence, problem } = storage;
  return [
    formatText(storage),
    problem === undefined
      ? ''
      : highlight(`packing or upgrading has failed, and is tried again: ${problem}`, 'warning'),
    canFence ? '' : highlight(NO_FENCE, 'warning'),
  ].flatMap((text) => (text === '' ? [] : statusLine(label, text)));
}

function formatText({ format, heldFormat, unpacked, packedUpTo }: PublishedStorage): string {
  if (heldFormat !== undefined)
    return `format ${format}; format ${heldFormat} waits until every member is updated, and has said that it reads it`;
  if (unpacked === undefined) return packedUpTo ? `packed up to segment ${packedUpTo}` : '';
  const { segments, objects } = unpacked;
  const saving =
    objects < segments ? `them into about ${countOf(objects, 'object')}` : 'hundreds of them into one object';
  return `${countOf(segments, 'log segment')}; --archive-format 3 would pack ${saving}`;
}
