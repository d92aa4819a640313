import { BUILD } from '../../base/build.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { lossOf } from '../../runtime/dcos/update-check.ts';
import { SetupError } from '../setup/setup.ts';
import { carryOut } from './carry-out.ts';
import { describeDifferences } from './differences.ts';
import { adviceAfter } from './exit-advice.ts';
import { type Consent, differencesOf, type Observation, type Plan, uncopiedFiles } from './plan.ts';
import type { Answer, Platform, Step } from './platform.ts';
import { say } from './programs.ts';
import { apply } from './steps.ts';
import { awaitServing } from './verify.ts';
import type { Waiter } from './waiting.ts';

/** A scheduler looks at its files every second. */
const NOTICE_MS_MAX = 15_000;

export interface SchedulerRequest extends Consent {
  /** `--yes` */
  readonly isConfirmed: boolean;
  /** Asks in a terminal, and otherwise resolves with `true`. */
  readonly mayGoOn: (question: string) => Promise<boolean>;
}

export interface SchedulerPlan {
  readonly seen: Observation;
  readonly plan: Plan;
  /** Of the directory. They are made as soon as the new master has accepted the scheduler, so that no later start leaves it again. */
  readonly edits: readonly Step[];
}

/** Resolves once a scheduler with the directory's values and files has a cluster that serves. */
export async function startScheduler(
  platform: Platform,
  { seen, plan, edits }: SchedulerPlan,
  request: SchedulerRequest,
  waiter: Waiter,
): Promise<Answer> {
  const { wanted, service, sighting } = seen;
  const restarts = plan.reasons.length > 0;
  if (restarts && sighting.state === 'answers') await confirmLoss(sighting.view, request);
  const pending = [...edits];
  const onAnswer = async (answer: Answer): Promise<void> => {
    const refusal = uncopiedFiles(wanted, service, answer);
    if (refusal !== null) throw refusal;
    if (answer.view.mesos.subscribed) await apply(pending.splice(0), waiter);
  };
  let noticedByMs: number | null = null;
  const isBehind = (answer: Answer): boolean => {
    noticedByMs ??= waiter.clock.monotonicMs() + NOTICE_MS_MAX;
    const mayNotice = !restarts && waiter.clock.monotonicMs() < noticedByMs;
    return mayNotice && differencesOf(wanted, service, answer).length > 0;
  };
  const waiting = {
    directory: wanted.directory,
    isConfirmed: request.isConfirmed,
    needsMaster: restarts || request.movesSite,
  };
  const answer = await carryOut(
    plan,
    (values) =>
      awaitServing(platform, values === 'new' ? { ...waiting, onAnswer, isBehind } : waiting, waiter),
    waiter,
    (exit, isDown) => adviceAfter(seen, exit, isDown),
  );
  const differences = describeDifferences(differencesOf(wanted, service, answer));
  if (differences.length > 0) {
    throw new SetupError('files-differ', `the running scheduler is out of date: ${differences.join(', ')}`, {
      hint: 'Repeat your command, which restarts it.',
    });
  }
  for (const note of answer.notes) say(`warning: ${note}`);
  if (answer.view.build !== BUILD)
    say(
      `warning: the scheduler runs ${answer.view.build}, and this program is ${BUILD}. See docs/upgrade.md.`,
    );
  if (answer.view.scheduler.files === undefined && service.copyLines !== null) {
    const names = Object.values(wanted.files).join(', ');
    say(`warning: the scheduler does not tell whether it has the directory’s ${names}.`);
    say(service.copyLines.join('\n'));
  }
  return answer;
}

async function confirmLoss(view: PublishedView, { mayGoOn }: SchedulerRequest): Promise<void> {
  const loss = view.archive?.isSpoolInSandbox === true ? lossOf(view) : null;
  if (loss === null) return;
  say(`warning: ${loss}`);
  if (!(await mayGoOn('Restart the scheduler now?')))
    throw new SetupError('step-failed', 'the scheduler was not restarted');
}
