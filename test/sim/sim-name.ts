import type { Clock, ProcessExit } from '../../src/base/ports.ts';
import { NAME_WATCH } from '../../src/framework/tasks/name-task.ts';
import type { ContainerSpec } from '../../src/local/containers/container-runtime.ts';
import type { TaskProcess } from './sim-containers.ts';

/** The shell process of a name task on a simulated host. */
export interface SimName extends TaskProcess {
  readonly host: string;
  readonly task: string;
  /** The etcd client port that the task monitors. */
  readonly port: number;
  readonly alive: boolean;
}

export function startSimName(options: {
  readonly host: string;
  readonly spec: ContainerSpec;
  readonly clock: Clock;
  /** Whether something accepts connections on this port of the host. */
  readonly listens: (port: number) => boolean;
}): SimName {
  const { host, spec, clock } = options;
  const port = spec.healthCheck?.tcp?.port ?? 0;
  const over = new AbortController();
  const { promise: exit, resolve } = Promise.withResolvers<ProcessExit>();
  const end = (result: ProcessExit) => {
    over.abort();
    resolve(result);
  };
  const watch = async (): Promise<void> => {
    let closed = 0;
    while (closed < NAME_WATCH.failuresMax) {
      closed = options.listens(port) ? 0 : closed + 1;
      await clock.sleep(NAME_WATCH.intervalS * 1000, over.signal);
      if (over.signal.aborted) return;
    }
    end({ code: 1, signal: null });
  };
  void watch();
  return {
    host,
    task: spec.taskId,
    port,
    get alive() {
      return !over.signal.aborted;
    },
    exit,
    signalTree: (name) => end({ code: null, signal: name }),
  };
}
