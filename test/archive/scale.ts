/** Multiplies the number of random test cases, for example `ARCHIVE_SCALE=20 ./scripts/check archive`. */
const SCALE = Number(process.env['ARCHIVE_SCALE'] ?? 1);

export const scaled = (count: number): number => Math.ceil(count * SCALE);
