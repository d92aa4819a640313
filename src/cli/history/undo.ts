import { describeError } from '../../base/errors.ts';
import { COMMAND_CHARACTERS_MAX, UNDO_PATH, type UndoNotice } from '../../protocol/api/undo.ts';
import type { GivenScope, RestorePlan } from '../../runtime/history/history.ts';
import { parseTarget } from '../../runtime/history/moments.ts';
import {
  fallsShort,
  reachCluster,
  runUndo,
  UndoError,
  type UndoPorts,
  type UndoReport,
  type UndoRequest,
} from '../../runtime/history/undo.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { progressOn } from '../backup/progress.ts';
import { Questions } from '../common/confirm.ts';
import { prettyJson, printLine } from '../common/output.ts';
import { connect } from '../common/scheduler-flags.ts';
import { textOf } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { leftOutLines, leftOutOf } from './left-out.ts';
import { otherValuesJson } from './other-values.ts';
import { RELAPSE, stopPreviewLines, stoppedLines } from './stop-text.ts';
import { reading, remark } from './stream-output.ts';
import { inverseOf, momentOf, repetitionOf } from './undo-commands.ts';
import { countsJson, previewLines, resultLines } from './undo-text.ts';
import { PROTECT_FIRST, retainCommands } from './volume-patches.ts';

/** Runs `etcd-mesos backup undo`. */
export async function undoKeys(scope: GivenScope, flags: UndoFlags): Promise<void> {
  const { to, until, epoch } = flags;
  for (const moment of [to, until ?? to]) parseTarget(moment);

  const scheduler = await connect(flags);
  await notify(scheduler, { stage: 'preview', command: repetitionOf(scope, flags, { to, epoch }) });
  const view = await scheduler.view();
  const client = await reachCluster(scheduler, view, flags.etcdPasswordFile);
  const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
  const repeating = (point: RestorePlan): string => repetitionOf(scope, flags, momentOf(point));

  const result = await reading(flags, async (history) => {
    const questions = new Questions(flags, history.signal);
    const ports: UndoPorts = {
      ...dialogue(questions, view.framework.name, flags),
      history,
      client,
      clock: createSystemClock(),
      view: () => scheduler.view(),
      audit: (notice, point) => notify(scheduler, { ...notice, command: repeating(point) }),
      remark: (text) => {
        progress.end();
        remark(text);
      },
      onProgress: (done, total) => progress.step({ step: 'writing', done, total, unit: 'keys' }),
    };
    return await runUndo(requestOf(scope, flags), ports).finally(() => questions.close());
  }).finally(() => {
    progress.end();
    client.close();
  });
  if (result === null) return;

  const { plan, point, done } = result;
  const isDeclined = done === null && plan.count > 0 && flags.dryRun !== true;
  if (!isDeclined) report(result, flags);
  if (result.stop?.hasLasted === false) remark(RELAPSE);
  if (fallsShort(result)) process.exitCode = 1;
  if (done?.failure == null) return;
  throw new UndoError(
    'unfinished',
    `stopped after ${done.written} of ${plan.count} keys: ${describeError(done.failure.cause)}`,
    {
      ...done.failure,
      hint: `To write the rest, run etcd-mesos backup undo again, with ${repeating(point)}.`,
    },
  );
}

function requestOf(scope: GivenScope, flags: UndoFlags): UndoRequest {
  return {
    scope,
    to: flags.to,
    until: flags.until,
    epoch: flags.epoch,
    beforeDeletion: flags.beforeDeletion === true,
    cascade: flags.cascade === true,
    overwrite: flags.overwrite === true,
    prune: flags.prune === true,
    expired: flags.includeExpired === true,
    encryptionKeys: flags.apiserverHasKey ?? [],
    isDryRun: flags.dryRun === true,
  };
}

/** The previews and questions of both phases. */
function dialogue(
  questions: Questions,
  framework: string,
  flags: UndoFlags,
): Pick<UndoPorts, 'protect' | 'previewStop' | 'confirmStop' | 'onStopped' | 'preview' | 'confirm'> {
  const stream = flags.json === true ? process.stderr : process.stdout;
  const print = (lines: readonly string[]): void => void stream.write(textOf(lines));
  const printed = new Set<string>();
  let refusal: string | undefined;

  return {
    protect: (volumes) => {
      const commands = retainCommands(volumes).filter((command) => !printed.has(command));
      for (const command of commands) printed.add(command);
      if (commands.length > 0) print([PROTECT_FIRST, ...commands.map((command) => `  ${command}`), '']);
    },
    previewStop: (planned) => print(stopPreviewLines(planned, flags)),
    confirmStop: () => questions.ask(`Stop this deletion in the cluster ${framework} now?`),
    onStopped: (keys) => {
      print(stoppedLines(keys));
      refusal = 'Nothing more was changed.';
    },
    preview: (prepared) => print(previewLines(prepared, framework, flags)),
    confirm: ({ plan }) => questions.ask(`Write ${plan.count} of these keys now?`, refusal),
  };
}

function report(undo: UndoReport, flags: UndoFlags): void {
  const { plan, point, done, stop } = undo;
  const inverse = inverseOf(undo, flags);
  const leftOut = leftOutOf(done?.leftOut ?? new Map(), undo, flags);
  if (flags.json === true) {
    const result = done && {
      revisionBefore: String(done.before),
      keys: countsJson(done.outcomes),
      leftOut,
      deletedAgain: done.deletedAgain,
      undoCommand: inverse,
    };
    const to = {
      epoch: point.ancestry.epoch.document.epoch,
      revision: String(point.revision),
      atMs: point.atMs,
    };
    const preview = { preview: countsJson(plan.treatments), leftOut: leftOutOf(plan.leftOut, undo, flags) };
    const otherValues = otherValuesJson(undo, flags);
    process.stdout.write(`${prettyJson({ to, stop, ...preview, otherValues, result })}\n`);
  } else if (done === null) printLine(nothingWrittenText(undo));
  else {
    process.stdout.write(textOf([...resultLines(undo, done), ...leftOutLines(leftOut)]));
    if (inverse === null) return;
    printLine(
      done.inverse?.until === undefined
        ? 'To undo this, and every later change in the namespace:'
        : 'To undo this:',
    );
    printLine(`  ${inverse}`);
  }
}

function nothingWrittenText({ plan, stop }: UndoReport): string {
  if (stop === null)
    return plan.count + plan.leftOut.size === 0 ? 'There is nothing to write.' : 'Nothing was changed.';
  return stop.hasLasted === null ? 'Nothing was changed.' : 'Nothing more was written.';
}

async function notify(scheduler: SchedulerClient, notice: UndoNotice): Promise<void> {
  await scheduler.post(UNDO_PATH, { ...notice, command: notice.command.slice(0, COMMAND_CHARACTERS_MAX) });
}
