import type { StoreCall } from './gateway-wire.ts';
import type { ArchiveStore } from './store-port.ts';

/* The scheduler's side of `gateway-wire.ts`. */

export type ServedStore = Pick<ArchiveStore, 'head' | 'read' | 'list'>;

export const jsonBytes = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/** Yields the payload of the response. */
export async function* answerFromStore(
  store: ServedStore,
  call: StoreCall,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (call.kind === 'read') {
    yield* store.read(call.key, call.range === null ? { signal } : { range: call.range, signal });
  } else if (call.kind === 'head') {
    yield jsonBytes((await store.head(call.key, signal))?.sizeBytes ?? null);
  } else {
    yield jsonBytes(await pageOf(store, call, signal));
  }
}

async function pageOf(
  store: ServedStore,
  { prefix, after, count }: StoreCall & { kind: 'list' },
  signal: AbortSignal,
): Promise<readonly object[]> {
  const page: object[] = [];
  for await (const object of store.list(prefix, { after: after ?? '', expected: count, signal })) {
    if (page.push({ ...object, unreadable: object.unreadable?.message }) === count) break;
  }
  return page;
}
