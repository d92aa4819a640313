import { formatDuration, MINUTE_MS } from '../../base/duration.ts';
import type { Clock } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { MISSING_PATH, NO_SUCH_USER } from '../../protocol/delivered-keys.ts';
import { exitStatusIn, TASK_EXIT } from '../../protocol/task-exit.ts';
import { failureOf } from '../../runtime/dcos/absent-scheduler.ts';
import { explainSchedulerExit } from '../../runtime/exit-code.ts';
import { isRunning, type MarathonApp, type MarathonTask } from '../../runtime/http/marathon.ts';
import type { Exit, Sighting } from './platform.ts';

/* Tells why the present version of an app has no working task, and whether its program has ever run. */

export interface LaunchAdvice {
  /** Tells how to read a task's `stderr`. */
  logAdvice(taskId: string): string;
  /** Tells how to see why Marathon starts no task. */
  readonly queueAdvice: string;
}

type Failed = Extract<Sighting, { readonly state: 'failed' }>;
type TaskFailure = NonNullable<MarathonApp['lastTaskFailure']>;

interface Look {
  /** The tasks of an earlier version that have not ended yet. */
  readonly old: readonly MarathonTask[];
  readonly answers: boolean;
  /** Counts only the time in which Marathon has answered (rule E8). */
  readonly nowMs: number;
}

export interface Launches {
  /** Call it at each look, because Marathon shows only the last failure. */
  failureIn(app: MarathonApp, look: Look): Failed | null;
}

/** Marathon may find a better agent for the next task. */
const FAILURES_MAX = 3;
/** Marathon asks Mesos for offers as soon as an app has changed. */
const OFFER_MS_MAX = 1.5 * MINUTE_MS;
/** An agent may have to pull the image. */
const STAGING_MS_MAX = 10 * MINUTE_MS;

/** What has been seen of one version of the app. */
interface Deployment {
  readonly version: string | undefined;
  readonly failedTasks: Set<string>;
  /** The tasks that were under way at the first failure. One of them may have a better agent. */
  rivals: readonly string[];
  hasAnswered: boolean;
  /** Whether a task has been seen running. */
  hasRun: boolean;
  /** The last end of a task whose program ran. */
  exit: Exit | null;
  anyTaskAtMs: number;
  runningTaskAtMs: number;
}

/** @param workedLately whether an interrupted start has seen the app work */
export function followLaunches(advice: LaunchAdvice, workedLately: boolean, clock: Clock): Launches {
  let deployment: Deployment | null = null;
  // Only the successor of a working app is hurried. A first start may come before its agents.
  let hasWorked = workedLately;

  const failureIn: Launches['failureIn'] = (app, { old, answers, nowMs }) => {
    if (deployment === null || deployment.version !== app.version) deployment = newDeployment(app, nowMs);

    const live = app.tasks.filter(({ state }) => /^TASK_(STAGING|STARTING|RUNNING|KILLING)$/.test(state));
    const fresh = live.filter((task) => !old.includes(task)).map(({ id }) => id);
    const isFreshRunning = live.some((task) => isRunning(task) && fresh.includes(task.id));
    if (live.length > 0) deployment.anyTaskAtMs = nowMs;
    if (old.length > 0 || live.some(isRunning)) deployment.runningTaskAtMs = nowMs;
    hasWorked ||= live.some(isRunning);
    deployment.hasAnswered ||= answers;
    deployment.hasRun ||= isFreshRunning;
    const delay = hasWorked ? describeDelay(deployment, nowMs, advice) : null;

    const withoutOld = { ...app, tasks: app.tasks.filter((task) => !old.includes(task)) };
    const failure = failureOf(withoutOld, clock) === null ? null : app.lastTaskFailure;
    if (failure == null) {
      if (delay === null) return null;
      return failed(deployment, { code: null, report: delay, unlaunched: { missingPath: null } }, true);
    }

    const exit = describeFailure(failure, advice);
    if (deployment.failedTasks.size === 0) deployment.rivals = fresh;
    // Mesos calls a task running before its shell finds out that there is no program.
    const lacksProgram = exit.unlaunched !== undefined && exit.code !== null;
    if (lacksProgram) deployment.hasRun = isFreshRunning;
    deployment.failedTasks.add(failure.taskId);
    if (exit.unlaunched === undefined) deployment.exit = exit;

    const isOtherUnderWay = isFreshRunning || deployment.rivals.some((id) => fresh.includes(id));
    const hasRival = exit.unlaunched !== undefined && isOtherUnderWay;
    const keepsFailing = deployment.failedTasks.size >= FAILURES_MAX && !hasRival;
    return failed(deployment, exit, keepsFailing || delay !== null);
  };
  return { failureIn };
}

function newDeployment({ version }: MarathonApp, nowMs: number): Deployment {
  return {
    version,
    failedTasks: new Set(),
    rivals: [],
    hasAnswered: false,
    hasRun: false,
    exit: null,
    anyTaskAtMs: nowMs,
    runningTaskAtMs: nowMs,
  };
}

/** A version counts as never launched only if that holds for each of its tasks. */
function failed({ exit, hasAnswered, hasRun }: Deployment, last: Exit, isFinal: boolean): Failed {
  const known = hasAnswered || hasRun ? { code: last.code, report: last.report } : last;
  return { state: 'failed', exit: exit ?? known, isFinal };
}

function describeDelay(deployment: Deployment, nowMs: number, { queueAdvice }: LaunchAdvice): string | null {
  if (nowMs - deployment.anyTaskAtMs > OFFER_MS_MAX)
    return `Marathon has started no task for ${formatDuration(OFFER_MS_MAX)}. Perhaps no agent fits the app.\nMarathon keeps its reasons only while your command waits. ${queueAdvice}`;
  if (nowMs - deployment.runningTaskAtMs > STAGING_MS_MAX)
    return `No task has got beyond staging within ${formatDuration(STAGING_MS_MAX)}. ${DOWNLOAD_ADVICE}`;
  return null;
}

/** How Mesos words the end of a task whose container never came up. */
const LAUNCH_FAILURE = /^Failed to (launch|create executor)|^Executor did not register/;

export const LACKS_USER = 'That agent lacks the app’s user, which a delivery of the keys creates.';
const DOWNLOAD_ADVICE = 'The agents must be able to download the image, and each file that the app fetches.';
const LAUNCH_ADVICE: readonly (readonly [cause: RegExp, advice: string])[] = [
  [NO_SUCH_USER, LACKS_USER],
  [/Failed to fetch/i, 'The agents must be able to download each file that the app fetches.'],
  [/secret/i, 'Each secret that the app names must exist, and the app must be allowed to read it.'],
  [
    /image|manifest|blob|pull|curl/i,
    'Check the image’s name, and that the agents can reach its registry and log in.',
  ],
  [/did not register/, DOWNLOAD_ADVICE],
];

function describeFailure({ taskId, host, state, message }: TaskFailure, advice: LaunchAdvice): Exit {
  const said = `Marathon says of the task on ${host}: ${responseExcerpt(message)}`;
  const code = exitStatusIn(message);
  const withLog = [said, ...explainSchedulerExit(code), advice.logAdvice(taskId)].join('\n');
  if (code === TASK_EXIT.cannotExecute || code === TASK_EXIT.notFound)
    return { code, report: withLog, unlaunched: { missingPath: null } };

  const isRejected = state === 'TASK_ERROR' || state === 'TASK_DROPPED';
  if (!isRejected && !LAUNCH_FAILURE.test(message)) return { code, report: withLog };

  const missingPath = MISSING_PATH.exec(message)?.[1] ?? null;
  const remedy = missingPath === null ? LAUNCH_ADVICE.find(([cause]) => cause.test(message))?.[1] : undefined;
  return {
    code: null,
    report: remedy === undefined ? said : `${said}\n${remedy}`,
    unlaunched: { missingPath },
  };
}
