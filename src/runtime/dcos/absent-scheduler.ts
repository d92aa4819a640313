import { formatDuration } from '../../base/duration.ts';
import { command, joinMessages, type Message, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { quote } from '../../base/shell-quote.ts';
import { undeliveredAdviceFor } from '../../protocol/delivered-keys.ts';
import { exitStatusIn } from '../../protocol/task-exit.ts';
import { explainSchedulerExit } from '../exit-code.ts';
import type { DcosService } from '../http/cosmos.ts';
import {
  appIdOf,
  appOf,
  isRunning,
  isStaging,
  type MarathonApp,
  type MarathonTask,
  probe,
} from '../http/marathon.ts';
import { SchedulerClientError, type SchedulerRoute } from '../http/scheduler-client.ts';
import { deadHostAdvice, describeStalled, findStalled } from './dead-hosts.ts';

/* Asks Marathon why no scheduler answers through the Admin Router. */

const WAIT_MS_MAX = 120_000;
const RETRY_MS = 2_000;
/** A new task needs its election, and the router keeps an old address for up to 30 seconds. */
const STARTING_MS = 90_000;

/** Waits for a scheduler that is starting, and tells `onWait` once. Keeps the router's error if Marathon cannot tell. */
export function explainAbsence(
  { cluster, name }: DcosService,
  clock: Clock,
  onWait: (notice: string) => void,
): NonNullable<SchedulerRoute['onAbsence']> {
  let untilMs: number | null = null;
  return async (error, mayRepeat) => {
    const app = await appOf(cluster, name).catch(() => null);
    if (app === null) throw error;
    const absent = (why: string, advice: Message): SchedulerClientError =>
      new SchedulerClientError('unreachable', `no scheduler of ${name} answers: ${why}`, {
        cause: error,
        hint: joinMessages([
          advice,
          mayRepeat
            ? ''
            : sentences`\nThe command may have been executed. Check ${command('status')} before you retry.`,
        ]),
      });
    if (app.instances === 0) throw absent('its app is suspended', `Run: dcos marathon app start ${name}`);
    const running = app.tasks.filter(isRunning);
    const settled = settledTasksOf(app, clock);
    const failure = failureOf(app, clock);
    if (failure?.isOwnExit) throw absent(failure.why, failure.advice);

    const stalled = await findStalled(app.tasks, cluster);
    const areAllStalled = stalled.length > 0 && stalled.length === app.tasks.filter(isStaging).length;
    if (areAllStalled) {
      const silent = await findUnanswering(settled);
      if (silent.length === running.length)
        throw absent(describeStalled(stalled), deadHostAdvice([...silent, ...stalled]));
    }

    if (settled.length < app.instances && mayRepeat) {
      if (untilMs === null)
        onWait(`Marathon is starting a scheduler; waiting up to ${formatDuration(WAIT_MS_MAX)} for it`);
      untilMs ??= clock.monotonicMs() + WAIT_MS_MAX;
      if (clock.monotonicMs() < untilMs) return await clock.sleep(RETRY_MS);
    }
    if (failure !== null) throw absent(failure.why, failure.advice);
    if (running.length === 0)
      throw absent(
        'Marathon has not started one yet',
        `To see what it waits for, run: dcos marathon debug details ${appIdOf(name)}`,
      );
    if (error.code === 'not-ready') throw error;
    const silent = await findUnanswering(settled);
    if (silent.length === 0) throw error;
    throw absent(
      'the Admin Router uses the first task that Marathon calls running, even if a standby has taken over',
      deadHostAdvice([...silent, ...stalled]),
    );
  };
}

async function findUnanswering(tasks: readonly MarathonTask[]): Promise<readonly MarathonTask[]> {
  const answers = await Promise.all(
    tasks.map(({ host, ports }) => probe(`http://${host}:${ports[0]}/v1/liveness`)),
  );
  return tasks.filter((_, at) => answers[at] === null);
}

/** Whether Marathon shows that the scheduler cannot start. Silence alone does not. */
export async function keepsFailing({ cluster, name }: DcosService, clock: Clock): Promise<boolean> {
  const app = await appOf(cluster, name).catch(() => null);
  return app !== null && failureOf(app, clock)?.isOwnExit === true;
}

/** An update of the app returns before Marathon has ended the old schedulers, which would answer for the new ones. */
export async function awaitOldSchedulers({ cluster, name }: DcosService, clock: Clock): Promise<void> {
  const untilMs = clock.monotonicMs() + WAIT_MS_MAX;
  for (;;) {
    const app = await appOf(cluster, name).catch(() => null);
    const old = app === null ? [] : outdatedTasksOf(app);
    if (old.length === 0) return;
    if (clock.monotonicMs() >= untilMs) {
      const message = `a scheduler of ${name} from before the app’s last update is still running`;
      throw new SchedulerClientError('not-ready', message, { hint: deadHostAdvice(old) });
    }
    await clock.sleep(RETRY_MS);
  }
}

/** The running tasks from before the app's last change. Scaling is no such change. */
export function outdatedTasksOf({ tasks, versionInfo, version = '' }: MarathonApp): readonly MarathonTask[] {
  const changedAt = versionInfo?.lastConfigChangeAt ?? version;
  return tasks.filter((task) => isRunning(task) && (task.version ?? changedAt) < changedAt);
}

function settledTasksOf({ tasks }: MarathonApp, clock: Clock): readonly MarathonTask[] {
  return tasks
    .filter(isRunning)
    .filter(({ startedAt }) => !startedAt || clock.wallMs() - Date.parse(startedAt) > STARTING_MS);
}

interface Failure {
  /** Whether the task has failed by itself, so that the next one will probably fail too. */
  readonly isOwnExit: boolean;
  readonly why: string;
  readonly advice: Message;
}

/** Marathon keeps the last failure after an update has mended it. */
export function failureOf(app: MarathonApp, clock: Clock): Failure | null {
  const { lastTaskFailure, version: current } = app;
  if (lastTaskFailure == null || settledTasksOf(app, clock).length > 0) return null;
  const { taskId, state = 'TASK_FAILED', message, version = current } = lastTaskFailure;
  if (version !== current) return null;
  return {
    isOwnExit: /^TASK_(FAILED|ERROR)$/.test(state) && !/signal|status 1\d\d/.test(message),
    why: `its last task has ended with "${responseExcerpt(message)}", and Marathon keeps starting new ones`,
    advice: joinMessages([
      ...explainSchedulerExit(exitStatusIn(message)).map((line) => `${line}\n`),
      ...undeliveredAdviceFor(message).map((line) => `${line}\n`),
      `For the reason, run: dcos task log --completed ${quote(taskId)} stderr\n`,
      sentences`To correct an option, run: ${command('update start --options=FILE')}`,
    ]),
  };
}
