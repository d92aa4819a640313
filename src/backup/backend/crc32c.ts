/** The reflected Castagnoli polynomial. */
const POLYNOMIAL = 0x82f63b78;
/** The number of bytes processed per iteration. Each byte position has its own 256 entries in the table. */
const SLICES = 8;

const TABLE = new Int32Array(SLICES * 256);
const lookup = (slice: number, byte: number): number => TABLE[(slice << 8) | (byte & 0xff)] ?? 0;

for (let byte = 0; byte < 256; byte += 1) {
  let crc = byte;
  for (let slice = 0; slice < SLICES; slice += 1) {
    for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    TABLE[(slice << 8) | byte] = crc;
  }
}

/** Computes the CRC-32C of `bytes`. To continue a running checksum, pass the previous result as `crc`. */
export function crc32c(bytes: Uint8Array, crc = 0): number {
  return crc32cOfRange(bytes, 0, bytes.length, crc);
}

/** Like {@link crc32c}, but for a part of `bytes`. For short records, this is faster than creating a subarray. */
export function crc32cOfRange(bytes: Uint8Array, start: number, end: number, crc: number): number {
  let state = ~crc;
  let offset = start;
  for (; offset + SLICES <= end; offset += SLICES) {
    state =
      lookup(7, state ^ (bytes[offset] ?? 0)) ^
      lookup(6, (state >>> 8) ^ (bytes[offset + 1] ?? 0)) ^
      lookup(5, (state >>> 16) ^ (bytes[offset + 2] ?? 0)) ^
      lookup(4, (state >>> 24) ^ (bytes[offset + 3] ?? 0)) ^
      lookup(3, bytes[offset + 4] ?? 0) ^
      lookup(2, bytes[offset + 5] ?? 0) ^
      lookup(1, bytes[offset + 6] ?? 0) ^
      lookup(0, bytes[offset + 7] ?? 0);
  }
  for (; offset < end; offset += 1) state = (state >>> 8) ^ lookup(0, state ^ (bytes[offset] ?? 0));
  return ~state >>> 0;
}
