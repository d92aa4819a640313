import { syncBuiltinESMExports } from 'node:module';
import zlib, { type CompressCallback, type InputType, type ZstdOptions } from 'node:zlib';

/** Makes this process compress on its own thread, because a virtual clock does not wait for other ones. */
export function compressInline(): void {
  const zstdCompress = (plain: InputType, options: ZstdOptions, done: CompressCallback): void =>
    done(null, zlib.zstdCompressSync(plain, options));

  Object.assign(zlib, { zstdCompress });
  syncBuiltinESMExports();
}
