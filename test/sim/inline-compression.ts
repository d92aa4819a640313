import { syncBuiltinESMExports } from 'node:module';
import zlib, { type CompressCallback, type InputType, type ZstdOptions } from 'node:zlib';

const inline =
  (convert: typeof zlib.zstdCompressSync) =>
  (input: InputType, options: ZstdOptions, done: CompressCallback): void =>
    done(null, convert(input, options));

/** Makes this process run zstd on its own thread, because a virtual clock does not wait for other ones. */
export function compressInline(): void {
  const zstdCompress = inline(zlib.zstdCompressSync);
  const zstdDecompress = inline(zlib.zstdDecompressSync);

  Object.assign(zlib, { zstdCompress, zstdDecompress });
  syncBuiltinESMExports();
}
