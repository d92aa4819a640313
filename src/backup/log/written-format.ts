import { type ArchiveFormat, FORMAT_VERSION } from '../format/documents.ts';
import type { ArchiveStore } from '../store/store-port.ts';

/** A directory needs no packs, because its segments grow. */
export function bestFormatFor(store: ArchiveStore): ArchiveFormat {
  return store.capabilities.usesPacks ? FORMAT_VERSION : 2;
}

/** The format of a new object. Each object states its own, so it need not wait for the upgrade of its archive. */
export function formatToWrite({ format }: { readonly format: ArchiveFormat }): ArchiveFormat {
  return format === 1 ? 2 : format;
}
