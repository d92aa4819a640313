import { once } from 'node:events';
import { appendFileSync, mkdirSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join, normalize } from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { ContainerError } from './container-error.ts';
import type { ContainerSpec, GroupSpec } from './container-runtime.ts';
import type { PreparedTask } from './executor-protocol.ts';
import { fetchUri } from './fetcher.ts';
import { linkParentPaths, linkVolumes, sandboxOf } from './sandbox.ts';
import { giveToUser } from './task-owner.ts';

const URIS_MAX = 64;
const PATH_DEFAULT = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** The environment variables that a task inherits from the agent. */
const INHERITED = ['PATH', 'HOME', 'LANG', 'LC_ALL', 'TZ', 'TMPDIR'];
/** The prefix of the environment variables that identify a process's cluster and host. Tasks inherit them. */
const MARK_PREFIX = 'ETCD_MESOS_LOCAL_';

export interface TaskPreparationOptions {
  readonly workDirectory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly http: HttpTransport;
  readonly clock: Clock;
  /** Whether a command task runs as the user that it names. */
  readonly switchesUser?: boolean;
}

/** Creates and fills a task's sandbox. On failure, the error message is used in the task's status update. */
export async function prepareTask(
  options: TaskPreparationOptions,
  spec: ContainerSpec,
  signal: AbortSignal,
): Promise<PreparedTask> {
  const sandbox = makeSandbox(options, spec);
  assertVolumes(spec.volumes);
  const prepared = await prepareIn(sandbox, options, spec, signal);
  await assertExecutorCanListen(prepared);
  return options.switchesUser === true ? { ...prepared, owner: await giveToUser(prepared) } : prepared;
}

/** Mesos gives a command's variables to its executor too, which crashes if it cannot listen on `LIBPROCESS_IP`. */
async function assertExecutorCanListen({ spec, sandbox }: PreparedTask): Promise<void> {
  const variables = spec.command.environment?.variables ?? [];
  const host = variables.findLast(({ name }) => name === 'LIBPROCESS_IP')?.value;
  if (host === undefined) return;

  const server = createServer().listen({ host, port: 0 });
  try {
    await once(server, 'listening');
  } catch (error) {
    appendFileSync(join(sandbox, 'stderr'), `Failed to initialize: ${describeError(error)}\n`);
    throw new ContainerError('executor-crashed', `the executor cannot listen on ${host}`);
  } finally {
    server.close();
  }
}

/** Creates the sandboxes for a task group's executor and for each task in the group. */
export async function prepareGroup(
  options: TaskPreparationOptions,
  { containerId, executorId, volumes, tasks }: GroupSpec,
  signal: AbortSignal,
): Promise<readonly PreparedTask[]> {
  assertVolumes(volumes);
  const parent = makeSandbox(options, { taskId: executorId, containerId });
  linkVolumes(volumes, parent);
  const prepared: PreparedTask[] = [];
  for (const spec of tasks) {
    const sandbox = makeSandbox(options, { ...spec, executorId });
    linkParentPaths(spec.parentPaths ?? [], parent, sandbox);
    prepared.push(await prepareIn(sandbox, options, spec, signal));
  }
  return prepared;
}

function makeSandbox(
  { workDirectory }: TaskPreparationOptions,
  task: Parameters<typeof sandboxOf>[1],
): string {
  const sandbox = sandboxOf(workDirectory, task);
  // As in Mesos, the task's user can pass through the folders above it.
  mkdirSync(dirname(sandbox), { recursive: true });
  mkdirSync(sandbox, { recursive: true, mode: 0o750 });
  return sandbox;
}

function assertVolumes(volumes: ContainerSpec['volumes']): void {
  for (const { containerPath, hostPath } of volumes) {
    const path = normalize(containerPath);
    if (path.startsWith('/') || path.startsWith('..') || path === '.') {
      const message = `the volume's container path '${containerPath}' is not inside the sandbox`;
      throw new ContainerError('bad-volume', message);
    }
    if (statSync(hostPath, { throwIfNoEntry: false })?.isDirectory() === true) continue;
    throw new ContainerError('bad-volume', `the volume '${hostPath}' does not exist`);
  }
}

async function prepareIn(
  sandbox: string,
  { http, clock, environment }: TaskPreparationOptions,
  spec: ContainerSpec,
  signal: AbortSignal,
): Promise<PreparedTask> {
  const uris = spec.command.uris ?? [];
  if (uris.length > URIS_MAX) {
    throw new ContainerError(
      'too-many-uris',
      `the command has ${uris.length} URIs, but the limit is ${URIS_MAX}`,
    );
  }
  try {
    for (const uri of uris) await fetchUri({ uri, sandbox, http, clock, signal });
  } catch (error) {
    // As in Mesos, the cause is written to the sandbox's stderr file and left out of the status update.
    appendFileSync(join(sandbox, 'stderr'), `Failed to fetch: ${describeError(error)}\n`);
    throw new Error(`Failed to fetch all URIs for container '${spec.containerId}': exited with status 1`);
  }
  const inherited = Object.entries(environment).flatMap(([name, value]) =>
    value !== undefined && (INHERITED.includes(name) || name.startsWith(MARK_PREFIX)) ? [[name, value]] : [],
  );
  return {
    spec,
    sandbox,
    environment: {
      PATH: PATH_DEFAULT,
      ...(Object.fromEntries(inherited) as Record<string, string>),
      MESOS_SANDBOX: sandbox,
      MESOS_TASK_ID: spec.taskId,
      MESOS_CONTAINER_ID: spec.containerId,
    },
  };
}
