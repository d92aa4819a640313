/** The seed of every random test. It is the same for every commit: only a hunt, or you, set another. */
export const SEED: number = integerFrom('SEED', 0);

/** Multiplies the runs of every fuzzer. */
export const FUZZ_SCALE: number = integerFrom('FUZZ_SCALE', 1);

function integerFrom(variable: string, least: number): number {
  const text = process.env[variable] || '1';
  if (/^\d{1,10}$/.test(text) && Number(text) >= least) return Number(text);
  throw new Error(`${variable} must be an integer from ${least}, with at most ten digits, not '${text}'`);
}
