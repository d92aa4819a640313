import { ArchiveError } from '../errors.ts';
import type { ReadableFile } from './file-port.ts';

const PIECE_BYTES = 1024 * 1024;

export async function* readWholeFile(file: ReadableFile): AsyncGenerator<Uint8Array, void, undefined> {
  for (let offset = 0; offset < file.sizeBytes; ) {
    const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, file.sizeBytes - offset));
    const length = await file.readAt(piece, offset);
    if (length === 0)
      throw new ArchiveError(
        'corrupt',
        `a temporary file is truncated: expected ${file.sizeBytes} bytes, but read ${offset}`,
      );
    yield piece.subarray(0, length);
    offset += length;
  }
}
