/** Indicates a bug in this project. Callers never recover from this error, so the process exits. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/** Throws if the condition is false, even in production. Use it for invariants that only a bug can violate. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Call this in the `default` case of a switch over a union, so that the compiler checks exhaustiveness. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`);
}
