import { syncBuiltinESMExports } from 'node:module';
import { Transform } from 'node:stream';
import zlib, { type CompressCallback, type InputType, type ZstdOptions } from 'node:zlib';

const inline =
  (convert: typeof zlib.zstdCompressSync) =>
  (input: InputType, options: ZstdOptions, done: CompressCallback): void =>
    done(null, convert(input, options));

const { createZstdDecompress: createThreaded } = zlib;

/** Only `decompressFrames` limits the window, and only its writes are whole frames. */
function createZstdDecompress(options?: ZstdOptions): Transform {
  if (options?.params?.[zlib.constants.ZSTD_d_windowLogMax] === undefined) return createThreaded(options);

  return new Transform({
    transform(frame: Buffer, _encoding, done) {
      try {
        done(null, zlib.zstdDecompressSync(frame, options));
      } catch (error) {
        done(error as Error);
      }
    },
  });
}

/** Makes this process run zstd on its own thread, because a virtual clock does not wait for other ones. */
export function compressInline(): void {
  const zstdCompress = inline(zlib.zstdCompressSync);
  const zstdDecompress = inline(zlib.zstdDecompressSync);

  Object.assign(zlib, { zstdCompress, zstdDecompress });
  Object.defineProperty(zlib, 'createZstdDecompress', { value: createZstdDecompress });
  syncBuiltinESMExports();
}
