import type { Clock, HttpTransport } from '../../src/base/ports.ts';
import type { VirtualClock } from './virtual-clock.ts';

/**
 * A simulated process that can be killed and paused. All its I/O goes through injected interfaces (ports). After the
 * process is killed, calls to a port have no effect and never return, so the calling code makes no more progress.
 */
export interface KillableProcess {
  readonly alive: boolean;
  /** Simulates SIGKILL. */
  kill(): void;
  /** Simulates SIGSTOP. The results of pending calls are withheld until the process is resumed. */
  pause(): void;
  resume(): void;
  readonly paused: boolean;
  /** Resolves when the process is not paused. */
  awake(): Promise<void>;
  /** Aborts when the process is killed. */
  readonly killed: AbortSignal;
  /** The host's clock as the process sees it. */
  readonly clock: Clock;
  /** Wraps a stream from which the process reads. */
  stream<T>(source: AsyncIterable<T>): AsyncGenerator<T, void, undefined>;
  /** Wraps a port for this process. The methods in `passive` have no side effects and keep working after a kill. */
  port<T extends object>(port: T, passive?: readonly (keyof T)[]): T;
}

export function createKillableProcess(hostClock: Clock): KillableProcess {
  const killed = new AbortController();
  const never = new Promise<never>(() => {});
  let pause: (PromiseWithResolvers<void> & { readonly sinceMs: number }) | null = null;
  let earlierPausesMs = 0;
  const pausedMs = (): number =>
    earlierPausesMs + (pause === null ? 0 : hostClock.monotonicMs() - pause.sinceMs);

  const awake = async (): Promise<void> => {
    while (pause !== null) await pause.promise;
  };

  const guard = async (work: Promise<unknown>): Promise<unknown> => {
    try {
      const value = await work;
      if (pause !== null) await awake();
      return killed.signal.aborted ? await never : value;
    } catch (error) {
      if (pause !== null) await awake();
      if (killed.signal.aborted) return await never;
      throw error;
    }
  };

  const port: KillableProcess['port'] = (wrapped, passive = []) =>
    new Proxy(wrapped, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name, target);
        if (typeof value !== 'function' || passive.includes(name as never)) return value;
        return (...args: unknown[]) => {
          if (killed.signal.aborted) return never;
          const result: unknown = value.apply(target, args);
          return result instanceof Promise ? guard(result) : result;
        };
      },
    });

  return {
    get alive() {
      return !killed.signal.aborted;
    },
    kill: () => killed.abort('killed'),
    pause: () => {
      pause ??= { ...Promise.withResolvers<void>(), sinceMs: hostClock.monotonicMs() };
    },
    resume: () => {
      earlierPausesMs = pausedMs();
      pause?.resolve();
      pause = null;
    },
    get paused() {
      return pause !== null;
    },
    awake,
    async *stream(source) {
      const pieces = source[Symbol.asyncIterator]();
      try {
        for (;;) {
          const step = (await guard(pieces.next())) as IteratorResult<never>;
          if (step.done === true) return;
          yield step.value;
        }
      } finally {
        await pieces.return?.();
      }
    },
    killed: killed.signal,
    port,
    clock: port({ ...hostClock, pausedMs }, ['wallMs', 'monotonicMs', 'pausedMs']),
  };
}

export async function pauseFor(
  killable: KillableProcess,
  host: VirtualClock,
  durationMs: number,
): Promise<void> {
  killable.pause();
  await host.advance(durationMs);
  killable.resume();
}

/** Data that arrives while the process is paused is read after it is resumed. */
export function pausableTransport(transport: HttpTransport, killable: KillableProcess): HttpTransport {
  return {
    request: async (request) => {
      const response = await transport.request(request);
      return { ...response, body: read(response.body, killable) };
    },
  };
}

async function* read(body: AsyncIterable<Uint8Array>, killable: KillableProcess): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of body) {
      await killable.awake();
      yield chunk;
    }
  } finally {
    await killable.awake();
  }
}
