import * as z from 'zod';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { type NamedFiles, namedFilesSchema } from '../../protocol/api/named-files.ts';
import { urlOf } from '../../protocol/launch.ts';
import { outdatedTasksOf } from '../../runtime/dcos/absent-scheduler.ts';
import { type DeadHostCommands, deadHostAdvice, describeStalled } from '../../runtime/dcos/dead-hosts.ts';
import { isRunning, type MarathonApp, type MarathonTask } from '../../runtime/http/marathon.ts';
import { createSchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { followLaunches, type LaunchAdvice } from './app-launches.ts';
import type { Answer, Platform, Sighting, Silence, Step } from './platform.ts';
import { when } from './steps.ts';

/*
 * Follows the schedulers of a Marathon app, also on DC/OS. Neither a finished deployment nor a health check counts,
 * because a scheduler that keeps exiting passes both.
 */

export interface AppAccess extends LaunchAdvice {
  /** Resolves with `null` if there is no such app. */
  read(): Promise<MarathonApp | null>;
  ask(running: readonly MarathonTask[]): Promise<Sighting>;
  /** Returns the tasks that stage on a silent host. */
  findStalled(tasks: readonly MarathonTask[]): Promise<readonly MarathonTask[]>;
  deadHostCommands(): Promise<DeadHostCommands>;
  /** Whether an interrupted start has seen the app work. */
  readonly workedLately?: boolean;
}

export interface AppWatch extends Pick<Platform, 'look'> {
  /** Marks a step that restarts an unchanged app, whose old tasks cannot be told by their version. */
  restarting(step: Step): Step;
}

/** A scheduler on a living host ends sooner. */
const KILL_MS_MAX = 30_000;

export const taskUrlOf = ({ host, ports: [port = 0] }: MarathonTask): string => urlOf({ host, port });

export function watchApp(access: AppAccess, clock: Clock): AppWatch {
  const unreachable = new Map<string, string>();
  const launches = followLaunches(access, access.workedLately === true, clock);
  let known: readonly string[] = [];
  const reads = timeReads(() => access.read(), runningClock(clock));
  let doomed: readonly string[] = [];
  let withoutOldAtMs = 0;

  const lookAt = async (app: MarathonApp): Promise<Sighting> => {
    known = app.tasks.map(({ id }) => id);
    const running = app.tasks.filter(isRunning);
    const old = [
      ...outdatedTasksOf(app),
      ...running.filter(({ id }) => doomed.includes(id)),
      ...app.tasks.filter(({ state }) => state === 'TASK_KILLING'),
    ];

    let sighting: Sighting = { state: 'silent', why: `Marathon runs no task. ${access.queueAdvice}` };
    const nowMs = reads.observedMs();
    if (old[0] === undefined) {
      withoutOldAtMs = nowMs;
      if (running.length > 0) sighting = await access.ask(running);
    } else {
      const stuck = old.filter(({ host }) => unreachable.has(host) || nowMs - withoutOldAtMs > KILL_MS_MAX);
      const advice = stuck.length === 0 ? '' : `\n${await adviseOn(stuck, access)}`;
      sighting = { state: 'silent', why: `Marathon has not ended the task on ${old[0].host}${advice}` };
    }

    const failure = launches.failureIn(app, { old, answers: sighting.state === 'answers', nowMs });
    if (sighting.state === 'silent' && failure === null && old.length === 0)
      return await withDeadTasks(sighting, running, unreachable, access);
    if (sighting.state !== 'answers') return failure ?? sighting;

    // A scheduler answers for a moment before it exits over its state.
    const isAtWork = sighting.view.counters.passes > 0 || sighting.view.blocked.length > 0;
    if (failure !== null && !isAtWork) return failure;

    const answer = await withTasks(sighting, app, unreachable);
    const silent = running.filter(({ host }) => unreachable.has(host));
    return silent.length === 0
      ? answer
      : { ...answer, restartRisk: await describeRestartRisk('standby', silent, access) };
  };
  return {
    look: () =>
      reads.read().then(
        async (app): Promise<Sighting> =>
          app === null || app.instances === 0
            ? { state: 'stopped' }
            : await withStalledTasks(await lookAt(app), app, access),
        (error: unknown) => ({ state: 'silent', why: describeError(error) }),
      ),
    restarting: (step) => ({
      text: step.text,
      run: async () => {
        doomed = known;
        await step.run();
      },
    }),
  };
}

/** Adds up the time between each answer and the next question, unless that one fails. */
function timeReads<T>(read: () => Promise<T>, clock: Clock): { read(): Promise<T>; observedMs(): number } {
  let observedMs = 0;
  let answeredAtMs: number | null = null;
  return {
    observedMs: () => observedMs,
    async read() {
      const sinceAnswerMs = answeredAtMs === null ? 0 : clock.monotonicMs() - answeredAtMs;
      answeredAtMs = null;

      const answer = await read();
      observedMs += sinceAnswerMs;
      answeredAtMs = clock.monotonicMs();
      return answer;
    },
  };
}

/** The Admin Router may have chosen the task of a dead host, beside a scheduler that works. */
async function withDeadTasks(
  sighting: Silence,
  running: readonly MarathonTask[],
  unreachable: Map<string, string>,
  access: AppAccess,
): Promise<Sighting> {
  if (running.length < 2) return sighting;

  await Promise.all(running.map((task) => askTask(task, unreachable)));
  const silent = running.filter(({ host }) => unreachable.has(host));
  if (silent.length === 0) return sighting;

  return { ...sighting, restartRisk: await describeRestartRisk('task', silent, access) };
}

async function describeRestartRisk(
  role: 'standby' | 'task',
  silent: readonly MarathonTask[],
  access: AppAccess,
): Promise<string> {
  const hosts = silent.map(({ host }) => host).join(' and ');
  return [
    `The ${role} on ${hosts} does not answer from here. If its host is down, this restart may leave the cluster without a scheduler, and so without backups and repairs.`,
    await adviseOn(silent, access),
  ].join('\n');
}

/** A task that stages on a dead host neither fails nor runs for minutes. */
async function withStalledTasks(sighting: Sighting, app: MarathonApp, access: AppAccess): Promise<Sighting> {
  if (sighting.state === 'stopped' || (sighting.state === 'failed' && sighting.isFinal)) return sighting;

  const stalled = await access.findStalled(app.tasks);
  if (stalled.length === 0) return sighting;

  const notice = `${describeStalled(stalled)}.\n${await adviseOn(stalled, access)}`;
  if (sighting.state === 'answers') return { ...sighting, notes: [...sighting.notes, notice] };
  if (sighting.state === 'failed')
    return { ...sighting, exit: { ...sighting.exit, report: `${sighting.exit.report}\n${notice}` } };

  return { ...sighting, why: app.tasks.length === stalled.length ? notice : `${sighting.why}\n${notice}` };
}

async function adviseOn(silent: readonly MarathonTask[], access: AppAccess): Promise<string> {
  return deadHostAdvice(silent, await access.deadHostCommands());
}

const livenessSchema = z.object({ files: namedFilesSchema.optional() });

async function withTasks(
  answer: Answer,
  app: MarathonApp,
  unreachable: Map<string, string>,
): Promise<Answer> {
  const running = app.tasks.filter(isRunning);
  // The active scheduler may call its host by another name than Marathon does.
  const atActivePort = running.filter(
    ({ ports }) => `${ports[0]}` === URL.parse(answer.view.scheduler.url)?.port,
  );
  const standbys = running.filter((task) => atActivePort.length > 1 || task !== atActivePort[0]);
  const tasks = new Map<string, NamedFiles>();
  const notes = [
    ...when(
      running.length < app.instances,
      `Marathon runs ${running.length} of ${app.instances} schedulers.`,
    ),
  ];
  for (const task of standbys) {
    const reply = await askTask(task, unreachable);
    if ('files' in reply) tasks.set(task.host, reply.files);
    else notes.push(`The files of the standby on ${task.host} were not compared: ${reply.cause}`);
  }
  return { ...answer, tasks, notes };
}

/** @param unreachable the hosts that have timed out, with the cause. From outside the cluster's network, all do. */
async function askTask(
  task: MarathonTask,
  unreachable: Map<string, string>,
): Promise<{ readonly files: NamedFiles } | { readonly cause: string }> {
  const known = unreachable.get(task.host);
  if (known !== undefined) return { cause: known };

  try {
    const { files = {} } = await createSchedulerClient(taskUrlOf(task)).read('/v1/liveness', livenessSchema);
    return { files };
  } catch (error) {
    const cause = describeError(error);
    if (!cause.includes('ECONNREFUSED')) unreachable.set(task.host, cause);
    return { cause };
  }
}
