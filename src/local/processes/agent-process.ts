import { mkdirSync, rmSync } from 'node:fs';
import type { Logger, Random } from '../../base/ports.ts';
import { isTerminal } from '../../mesos/terminal-states.ts';
import { type AgentInput, createAgentMachine } from '../agent/agent-machine.ts';
import type { AgentOutput } from '../agent/agent-state.ts';
import {
  createProcessContainerRuntime,
  type ProcessContainerRuntimeOptions,
  type RecoveredContainer,
} from '../containers/process-container-runtime.ts';
import type { AgentDescription } from '../messages/messages.ts';
import { claimDirectory, readStoredAgent, type StoredAgent, storeAgent } from './agent-files.ts';
import { openAgentLink } from './agent-link.ts';
import type { LeaderWatch } from './leadership.ts';
import { createAlarm } from './wake-timer.ts';

export interface AgentProcessOptions extends Omit<ProcessContainerRuntimeOptions, 'onEvent'> {
  readonly description: AgentDescription;
  readonly leader: LeaderWatch;
  /** If set, the agent obeys only a master that knows this secret. */
  readonly secret?: string | undefined;
  /** Enables the `volume/sandbox_path` isolator. */
  readonly sandboxPathVolumes: boolean;
  readonly random: Random;
  readonly logger: Logger;
}

export interface AgentProcess {
  /** Stops the agent but leaves its tasks running. An agent restarted in the same directory recovers the tasks. */
  stop(): Promise<void>;
  /** Unregisters the agent and kills its tasks. {@link ended} resolves afterwards. */
  shutDown(): void;
  /** Resolves once the agent has shut itself down. The value is the reason for the shutdown. */
  readonly ended: Promise<string>;
}

/** Runs the agent state machine with a real master connection, containers, volumes and checkpoint file. */
export function startAgent(options: AgentProcessOptions): AgentProcess {
  const { workDirectory, clock, logger } = options;
  claimDirectory(workDirectory);
  const stored = readStoredAgent(workDirectory);
  let checkpoint = stored?.checkpoint ?? null;
  let stopping: Promise<void> | null = null;
  const isStopping = () => stopping !== null;
  const ending = Promise.withResolvers<string>();

  const machine = createAgentMachine({ ...options, recovered: checkpoint });
  const runtime = createProcessContainerRuntime({
    ...options,
    onEvent: (containerId, event) => handle({ kind: 'container', containerId, event }),
  });
  const alarm = createAlarm(clock, () => handle({ kind: 'tick' }));
  runtime.recover(runningContainers(stored));
  const link = openAgentLink({
    ...options,
    onUp: () => handle({ kind: 'link-up' }),
    onDown: () => handle({ kind: 'link-down' }),
    onMessage: (message) => handle({ kind: 'message', message }),
  });

  function handle(input: AgentInput): void {
    if (isStopping()) return;
    const outputs = machine.handle(input, { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() });
    // Save the number of handled container events, so that a restarted agent neither skips nor repeats an event.
    if (input.kind === 'container' && !outputs.some(({ kind }) => kind === 'persist')) store();
    for (const output of outputs) execute(output);
    if (!isStopping()) alarm.set(machine.nextWakeMs());
  }

  function execute(output: AgentOutput): void {
    switch (output.kind) {
      case 'persist':
        checkpoint = output.checkpoint;
        store();
        break;
      case 'send':
        link.send(output.message);
        break;
      case 'launch':
        runtime.launch(output.spec);
        break;
      case 'launch-group':
        runtime.launchGroup(output.spec);
        break;
      case 'kill':
        runtime.kill(output.containerId, output.graceMs);
        break;
      case 'destroy':
        runtime.destroy(output.containerId);
        break;
      case 'create-volume':
        mkdirSync(output.hostPath, { recursive: true });
        break;
      case 'remove-volume':
        rmSync(output.hostPath, { recursive: true, force: true });
        break;
      case 'exit':
        logger.warn('agent exiting', { why: output.message });
        void stop().then(() => ending.resolve(output.message));
    }
  }

  function store(): void {
    if (checkpoint !== null) storeAgent(workDirectory, { checkpoint, taken: runtime.handledEvents() });
  }

  function stop(): Promise<void> {
    stopping ??= (async () => {
      alarm.stop();
      runtime.close();
      await link.close();
    })();
    return stopping;
  }

  return { stop, shutDown: () => handle({ kind: 'shutdown' }), ended: ending.promise };
}

function runningContainers(stored: StoredAgent | null): readonly RecoveredContainer[] {
  if (stored === null) return [];
  const { tasks, executors = [] } = stored.checkpoint;
  const commandTasks = tasks.filter(
    ({ state, executorId }) => executorId === undefined && !isTerminal(state),
  );
  const toRecovered =
    (isShared: boolean) =>
    ({ containerId }: { readonly containerId: string }) => ({
      containerId,
      handled: stored.taken[containerId] ?? 0,
      isShared,
    });
  return [...commandTasks.map(toRecovered(false)), ...executors.map(toRecovered(true))];
}
