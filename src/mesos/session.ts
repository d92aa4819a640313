import type { MesosError } from './errors.ts';

/** Controls the lifetime of one event stream. */
export interface Session {
  readonly signal: AbortSignal;
  /** Closes the stream and makes its reader throw this error. */
  drop(error: MesosError): void;
}

/** Creates a session that closes automatically when `signal` aborts. */
export function createSession(signal: AbortSignal): Session & { end(): void } {
  const controller = new AbortController();
  const follow = (): void => controller.abort(signal.reason);
  const end = (reason?: unknown): void => {
    signal.removeEventListener('abort', follow);
    controller.abort(reason);
  };
  if (signal.aborted) follow();
  else signal.addEventListener('abort', follow, { once: true });
  return { signal: controller.signal, drop: end, end: () => end() };
}
