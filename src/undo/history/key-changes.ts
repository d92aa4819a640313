import { type EtcdEvent, readEvent } from '../../backup/format/events.ts';
import { bufferOf, type Change, type Entry } from './entry.ts';
import type { Selection } from './selection.ts';

export interface KeyChange
  extends Pick<Entry, 'key' | 'value' | 'lease' | 'version'>,
    Pick<EtcdEvent, 'keyValue'> {
  readonly change: Change;
}

export function* changesIn(
  events: Iterable<Uint8Array>,
  selection: Pick<Selection, 'has'>,
): Generator<KeyChange> {
  for (const event of events) {
    const { type, key: bytes, value, version, lease, keyValue } = readEvent(event);
    const key = bufferOf(bytes);
    const put = version === 1n ? 'created' : 'changed';
    const change = type === 'put' ? put : 'deleted';
    if (selection.has(key)) yield { change, key, value: bufferOf(value), lease, version, keyValue };
  }
}
