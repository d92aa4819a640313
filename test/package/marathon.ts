import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import type { TestContext } from 'vitest';
import { readBody } from '../../src/base/body.ts';
import { describeError } from '../../src/base/errors.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { clock, GiveUp, runUntilStopped, until } from '../wait.ts';

/*
 * Keeps apps running as Marathon 1.9 does. A task that ends is replaced, whatever its exit code. A deployment follows the
 * app's upgrade strategy, and is never rolled back. Nothing but a task's end takes it off the list, so that of a dead
 * host stays running and healthy. Unlike Mesos, this kills no task for a failed health check.
 */

const TICK_MS = 200;
const DEPLOYMENT_MS_MAX = 240_000;
/** The ends that Marathon does not store as the app's last failure. */
const UNRECORDED = ['TASK_KILLED', 'TASK_FINISHED', 'TASK_UNREACHABLE'];

export interface App {
  readonly id: string;
  readonly secrets?: object;
  readonly labels?: Readonly<Record<string, string>>;
  readonly instances: number;
  readonly constraints: readonly (readonly string[])[];
  readonly upgradeStrategy: { readonly minimumHealthCapacity: number; readonly maximumOverCapacity: number };
  readonly healthChecks: readonly {
    readonly protocol: string;
    readonly path: string;
    readonly portIndex: number;
  }[];
}

export interface Task {
  readonly host: string;
  readonly ports: readonly number[];
  readonly ended: Promise<{ readonly state: string; readonly message?: string | undefined }>;
  kill(): Promise<unknown>;
}

export interface Agents<A, T> {
  /** Whether Marathon has its feature `secrets`. That of open source DC/OS refuses every app that names one. */
  readonly hasSecrets?: boolean;
  readonly hosts: (app: A) => readonly string[];
  /** Starts a task in a new sandbox, with new ports. */
  readonly launch: (app: A, host: string, taskId: string) => Promise<T>;
  /** Runs a health check on the task's host. The default suits tasks in this process's network. */
  readonly passes?: (url: string, task: T) => Promise<boolean>;
}

export interface MarathonApps<A, T> {
  /** Creates or replaces an app, even during a deployment, and returns at once. */
  put(app: A): void;
  /** Replaces the tasks. The app gets a new version, which does not count as a change of its configuration. */
  restart(id: string): void;
  /** Adds instances, and restarts none. */
  scaleUp(id: string, instances: number): void;
  /** Asks for a task's end. Returns whether the app has it. */
  kill(id: string, taskId: string): boolean;
  /** Waits until only healthy tasks of the newest version are left. */
  deployed(id: string): Promise<readonly [T, ...T[]]>;
  running(id: string): readonly T[];
  /** Ends the app's tasks. What they have launched in Mesos, and what they have stored, remains. */
  remove(id: string): Promise<void>;
  /** The answer to a GET of `/v2/apps[?label=NAME]`, `/v2/apps/ID[/tasks]` or `/v2/deployments`, or `null` for a 404. */
  readonly answer: (path: string) => object | null;
}

interface Instance<T> {
  readonly uuid: string;
  readonly version: string;
  starts: number;
  /** `null` while it waits for a launch. */
  host: string | null;
  task: T | null;
  startedAt?: string;
  endState?: string;
  lastHost?: string;
  /** A task inherits this from the one that has crashed. */
  isAlive: boolean;
  hasPassed: boolean;
  isDoomed: boolean;
}

class KeptApp<A extends App, T extends Task> {
  app: A;
  instances: Instance<T>[] = [];
  lastTaskFailure: object | undefined;
  lastEnd: object | undefined;
  failures = 0;
  #version = '';
  #changedAt = '';
  #launchAtMs = 0;
  readonly #agents: Agents<A, T>;

  constructor(app: A, agents: Agents<A, T>) {
    [this.app, this.#agents] = [app, agents];
  }

  update(app: A): void {
    this.app = app;
    this.restart();
    this.#changedAt = this.#version;
  }

  restart(): void {
    this.#version = nextVersion();
    this.failures = 0;
    this.#launchAtMs = 0;
  }

  isDeployed(): boolean {
    const isDone = ({ version, hasPassed }: Instance<T>): boolean => version === this.#version && hasPassed;
    return this.instances.length === this.app.instances && this.instances.every(isDone);
  }

  isRestarting(): boolean {
    return this.instances.some(({ version }) => version !== this.#version);
  }

  kill(taskId: string): boolean {
    const instance = this.instances.find((one) => this.#idOf(one) === taskId);
    void instance?.task?.kill();
    return instance !== undefined;
  }

  step(): void {
    const { instances: wanted, upgradeStrategy: strategy } = this.app;
    const version = this.#version;
    const healthyMin = Math.ceil(wanted * strategy.minimumHealthCapacity);
    // If the strategy leaves no room to move, Marathon allows one more task.
    const capacity = Math.max(Math.floor(wanted * (1 + strategy.maximumOverCapacity)), healthyMin + 1);
    this.instances = this.instances.filter((one) => one.host !== null || one.version === version);
    for (const old of this.instances.filter((one) => one.version !== version && !one.isDoomed)) {
      const healthy = this.instances.filter((one) => one.isAlive && !one.isDoomed).length;
      old.isDoomed = old.task !== null && (!old.isAlive || healthy > healthyMin);
      if (old.isDoomed) void old.task?.kill();
    }
    const current = this.instances.filter((one) => one.version === version);
    if (current.length < wanted && this.instances.length < capacity) {
      const unstarted = {
        starts: 0,
        host: null,
        task: null,
        isAlive: false,
        hasPassed: false,
        isDoomed: false,
      };
      this.instances.push({ ...unstarted, uuid: randomUUID(), version });
    }
    const waiting = this.instances.find(({ host }) => host === null);
    const free = this.#agents.hosts(this.app).find((host) => this.#allows(host));
    if (waiting && free && clock.monotonicMs() >= this.#launchAtMs) void this.#run(waiting, free);
  }

  #allows(host: string): boolean {
    return this.app.constraints.every(([, operator, pattern]) =>
      operator === 'UNIQUE'
        ? this.instances.every((one) => one.host !== host)
        : new RegExp(`^(${pattern})$`).test(host) === (operator === 'LIKE'),
    );
  }

  async #run(instance: Instance<T>, host: string): Promise<void> {
    const { app } = this;
    Object.assign(instance, { host, lastHost: host, starts: instance.starts + 1 });
    const { state, message } = await this.#agents.launch(app, host, this.#idOf(instance)).then(
      (task) => {
        Object.assign(instance, { task, startedAt: new Date().toISOString() });
        void this.#check(app, instance, task);
        return task.ended;
      },
      (error: unknown) => ({ state: 'TASK_FAILED', message: describeError(error) }),
    );
    Object.assign(instance, { host: null, task: null, hasPassed: false, endState: state });
    if (instance.version !== this.#version) return;
    this.lastEnd = { taskId: this.#idOf(instance), version: instance.version, host, state, message };
    if (!UNRECORDED.includes(state)) this.lastTaskFailure = this.lastEnd;
    this.#launchAtMs = clock.monotonicMs() + 1000 * 1.15 ** this.failures;
    this.failures += 1;
  }

  async #check({ healthChecks }: A, instance: Instance<T>, task: T): Promise<void> {
    const { passes = answers } = this.#agents;
    for (const { protocol, path, portIndex } of healthChecks) {
      const url = `${protocol.replace('MESOS_', '').toLowerCase()}://127.0.0.1:${task.ports[portIndex]}${path}`;
      while (instance.task === task && !(await passes(url, task).catch(() => false)))
        await clock.sleep(2 * TICK_MS);
    }
    if (instance.task === task) Object.assign(instance, { isAlive: true, hasPassed: true });
  }

  #idOf({ uuid, starts }: Instance<T>): string {
    return `${absolute(this.app.id).slice(1).replaceAll('/', '_')}.instance-${uuid}._app.${starts}`;
  }

  shown() {
    const tasks = this.instances
      .filter(({ starts }) => starts > 0)
      .map((one) => ({
        id: this.#idOf(one),
        host: one.task?.host ?? one.host ?? one.lastHost,
        state: one.host === null ? one.endState : 'TASK_STAGING',
        ...(one.task && { state: 'TASK_RUNNING', ports: one.task.ports, startedAt: one.startedAt }),
        version: one.version,
        healthCheckResults: one.isAlive ? [{ alive: true }] : [],
      }));
    const versionInfo = { lastConfigChangeAt: this.#changedAt };
    return { ...this.app, version: this.#version, versionInfo, tasks, lastTaskFailure: this.lastTaskFailure };
  }
}

let lastVersionMs = 0;
/** A version is the time of a change. */
function nextVersion(): string {
  lastVersionMs = Math.max(lastVersionMs + 1, Date.now());
  return new Date(lastVersionMs).toISOString();
}

const absolute = (id: string): string => posix.join('/', id);

export async function answers(url: string): Promise<boolean> {
  const transport = createHttpTransport({ isInsecure: true });
  try {
    const { status, body } = await transport.request({
      method: 'GET',
      url,
      headers: {},
      signal: AbortSignal.timeout(20_000),
    });
    await readBody(body, 2 ** 16);
    return status < 400;
  } finally {
    await transport.close();
  }
}

/** Launches nothing more once the test has ended. */
export function keepApps<A extends App, T extends Task>(
  context: TestContext,
  agents: Agents<A, T>,
): MarathonApps<A, T> {
  const apps = new Map<string, KeptApp<A, T>>();
  context.onTestFinished(
    runUntilStopped(async (signal) => {
      while (!signal.aborted) {
        for (const app of apps.values()) app.step();
        await clock.sleep(TICK_MS, signal);
      }
    }),
  );
  const running = (id: string): readonly T[] =>
    apps.get(absolute(id))?.instances.flatMap(({ task }) => (task === null ? [] : [task])) ?? [];
  return {
    running,
    put: (app) => {
      if (agents.hasSecrets !== true && Object.keys(app.secrets ?? {}).length > 0)
        throw new Error('Object is not valid');

      const kept = apps.get(absolute(app.id)) ?? new KeptApp(app, agents);
      apps.set(absolute(app.id), kept);
      kept.update(app);
    },
    restart: (id) => apps.get(absolute(id))?.restart(),
    kill: (id, taskId) => apps.get(absolute(id))?.kill(taskId) ?? false,
    scaleUp: (id, instances) => {
      const kept = apps.get(absolute(id));
      if (kept) kept.app = { ...kept.app, instances };
    },
    deployed: async (id) => {
      const kept = apps.get(absolute(id));
      const before = kept?.failures;
      return await until(`the deployment of ${id}`, DEPLOYMENT_MS_MAX, () => {
        // A restart must not hide a crash from the test.
        if (kept?.failures !== before) throw new GiveUp(JSON.stringify(kept?.lastEnd));
        const [first, ...others] = running(id);
        return kept?.isDeployed() && first && ([first, ...others] as const);
      });
    },
    remove: async (id) => {
      const kept = apps.get(absolute(id));
      // Marathon forgets the app before its tasks have ended.
      apps.delete(absolute(id));
      kept?.update({ ...kept.app, instances: 0 });
      await until(`the end of ${id}`, DEPLOYMENT_MS_MAX, () => {
        kept?.step();
        return kept?.isDeployed() ?? true;
      });
    },
    answer: (path) => {
      if (path === '/v2/deployments') {
        const restarting = [...apps].filter(([, kept]) => kept.isRestarting());
        return restarting.map(([app]) => ({ currentActions: [{ action: 'RestartApplication', app }] }));
      }

      const [isList, label] = /^\/v2\/apps(?:\?label=(\w+))?$/.exec(path) ?? [];
      if (isList) {
        const listed = [...apps.values()].filter(({ app }) => !label || label in (app.labels ?? {}));
        return { apps: listed.map(({ app }) => ({ ...app, id: absolute(app.id) })) };
      }

      const [, id = '', part] = /^\/v2\/apps(\/.*?)(\/tasks)?(\?.*)?$/.exec(path) ?? [];
      const app = apps.get(id)?.shown();
      if (app === undefined) return null;
      return part === undefined ? { app } : { tasks: app.tasks };
    },
  };
}
