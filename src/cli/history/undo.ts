import { reportSource, type SourceReport } from '../../backup/reading/open-backups.ts';
import { parseTarget, whenText } from '../../backup/restore/restore-target.ts';
import { describeError } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { shownLocation } from '../../runtime/archive/snapshot-location.ts';
import { openExternalTarget } from '../../runtime/history/external-target.ts';
import { openScheduledTarget, type UndoTarget } from '../../runtime/history/undo.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { fallsShort } from '../../undo/check.ts';
import type { GivenScope } from '../../undo/history/history.ts';
import { objectText } from '../../undo/kubernetes/names.ts';
import { findLatestDeletion } from '../../undo/latest-deletion.ts';
import type { ClusterPorts, UndoReport } from '../../undo/ports.ts';
import type { UndoPoint, UndoRequest } from '../../undo/request.ts';
import type { LatestDeletion } from '../../undo/summary/latest.ts';
import { runSnapshotUndo, runUndo } from '../../undo/undo.ts';
import { UndoError } from '../../undo/undo-error.ts';
import { progressOn } from '../backup/progress.ts';
import { noteCircumstances } from '../common/advised-options.ts';
import { Questions } from '../common/confirm.ts';
import { prettyJson, printLine } from '../common/output.ts';
import { connect } from '../common/scheduler-flags.ts';
import { textOf } from '../common/text-layout.ts';
import { findClusterIds } from './archived-clusters.ts';
import { readDecryption } from './decryption-flag.ts';
import { readEtcdAccess } from './endpoint-flags.ts';
import type { UndoFlags } from './history-flags.ts';
import { leftOutLines, leftOutOf } from './left-out.ts';
import { otherValuesJson } from './other-values.ts';
import { RELAPSE, stopPreviewLines, stoppedLines } from './stop-text.ts';
import { momentsOf, reading, readingSnapshot, remark, remarkOnEpochs } from './stream-output.ts';
import { inverseOf, momentOf, repetitionOf } from './undo-commands.ts';
import { countsJson, listJson, previewLines, resultLines } from './undo-text.ts';
import { PROTECT_FIRST, retainCommands } from './volume-patches.ts';

/** The command line, with the moments that it has left open. */
type TimedFlags = UndoFlags & { readonly to: string };

interface Report extends UndoReport {
  readonly flags: TimedFlags;
  /** A snapshot file has none. */
  readonly source?: SourceReport;
}

const ROOTS_NAMED = 3;

/** Runs `etcd-mesos backup undo`. */
export async function undoKeys(scope: GivenScope, typed: UndoFlags): Promise<void> {
  for (const moment of [typed.to, typed.until]) if (moment !== undefined) parseTarget(moment);

  const target = await openTarget(scope, typed);
  const result = await undoInto(target, scope, typed).finally(target.close);
  if (result === null) return;

  const { plan, point, done, flags } = result;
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
      hint: sentences`To write the rest, run ${command('backup undo')} again, with ${repetitionOf(scope, flags, momentOf(point))}.`,
    },
  );
}

async function openTarget(scope: GivenScope, flags: UndoFlags): Promise<UndoTarget> {
  const access = readEtcdAccess(flags);
  if (access !== null) return await openExternalTarget(access, remark);

  const { to, epoch, snapshot } = flags;
  const repetition = repetitionOf(scope, flags, { to, epoch, snapshot: snapshot && shownLocation(snapshot) });
  const api = await connect(flags);
  noteCircumstances({ reachScheduler: () => Promise.resolve(api) });

  return await openScheduledTarget(api, repetition, flags.etcdPasswordFile);
}

async function undoInto(target: UndoTarget, scope: GivenScope, typed: UndoFlags): Promise<Report | null> {
  const { client, view, notify } = target;
  const decryption = await readDecryption(typed);
  const protections = new Set<string>();
  if (notify === null) remark('Without a scheduler, no audit log records this undo.');

  const withPorts = async <T>(
    flags: UndoFlags,
    signal: AbortSignal,
    run: (ports: ClusterPorts) => Promise<T>,
  ): Promise<T> => {
    const questions = new Questions(flags, signal);
    const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
    try {
      return await run({
        ...dialogue(questions, target.name, flags, protections),
        client,
        view,
        clock: createSystemClock(),
        audit: async (notice, point) =>
          await notify?.({ ...notice, command: repetitionOf(scope, flags, momentOf(point)) }),
        remark: (text) => {
          progress.end();
          remark(text);
        },
        onProgress: (done, total) => progress.step({ step: 'writing', done, total, unit: 'keys' }),
      });
    } finally {
      progress.end();
      questions.close();
    }
  };

  if (typed.snapshot !== undefined) {
    const flags = { ...typed, to: typed.to ?? 'head' };
    const request = { ...requestOf(scope, flags), decryption };
    const file = { location: typed.snapshot, moment: flags.to, workDir: flags.workDir };

    const undone = await readingSnapshot(file, (snapshot) =>
      withPorts(flags, snapshot.signal, (ports) => {
        const archivedClusterIds = (): Promise<readonly string[]> => findClusterIds(flags, snapshot.signal);
        return runSnapshotUndo(request, snapshot, { ...ports, archivedClusterIds });
      }),
    ).finally(endDespiteHungFiles);
    return { ...undone, flags };
  }

  // The newest epoch must have what the undo overwrites.
  const moments = [...momentsOf([typed.to ?? 'head', typed.until], typed), ...momentsOf(['head'], {})];
  return await reading(typed, { moments, followsWriter: true }, async (history, { chosen }) => {
    await remarkOnEpochs(history, [typed.to, typed.until], typed);
    const archive = { history, target: target.oversight };

    const flags = await withPorts(typed, history.signal, async (ports) => {
      if (typed.to !== undefined) return { ...typed, to: typed.to };
      return takeDeletion(
        await findLatestDeletion({ scope, epoch: typed.epoch }, { ...ports, ...archive }),
        typed,
      );
    });

    const request = { ...requestOf(scope, flags), decryption };
    const undone = await withPorts(flags, history.signal, (ports) =>
      runUndo(request, { ...ports, ...archive }),
    );
    return undone && { ...undone, flags, source: reportSource(chosen) };
  });
}

/** Says which deletion is undone, and selects it as the command of a summary would. */
function takeDeletion({ before, until, began, roots }: LatestDeletion, flags: UndoFlags): TimedFlags {
  const names = roots.slice(0, ROOTS_NAMED).map(objectText).join(', ');
  const what = roots.length === 0 ? '' : `, with ${names}${roots.length > ROOTS_NAMED ? ' and more' : ''}`;
  remark(
    `The latest deletion of these keys began ${whenText('at', began)}, just after revision ${before}${printable(what)}. ` +
      'Only that one is undone. backup log --summary lists others.',
  );

  return {
    ...flags,
    to: String(before),
    ...(until !== undefined && { until: String(until) }),
    beforeDeletion: true,
  };
}

function requestOf(scope: GivenScope, flags: TimedFlags): UndoRequest {
  return {
    scope,
    except: { texts: flags.except ?? [], namespace: flags.namespace ?? null },
    to: flags.to,
    until: flags.until,
    epoch: flags.epoch,
    beforeDeletion: flags.beforeDeletion === true,
    cascade: flags.cascade === true,
    overwrite: flags.overwrite === true,
    prune: flags.prune === true,
    expired: flags.includeExpired === true,
    encryptionKeys: flags.apiserverHasKey ?? [],
    otherClusterId: flags.intoOtherCluster,
    isDryRun: flags.dryRun === true,
    listsAll: flags.list === true || flags.json === true,
  };
}

/**
 * The previews and questions of both phases.
 * @param printed the commands for volumes that were printed already
 */
function dialogue(
  questions: Questions,
  cluster: string,
  flags: UndoFlags,
  printed: Set<string>,
): Pick<ClusterPorts, 'protect' | 'previewStop' | 'confirmStop' | 'onStopped' | 'preview' | 'confirm'> {
  const stream = flags.json === true ? process.stderr : process.stdout;
  const print = (lines: readonly string[]): void => void stream.write(textOf(lines));
  let refusal: string | undefined;

  return {
    protect: (volumes) => {
      const commands = retainCommands(volumes).filter((line) => !printed.has(line));
      for (const line of commands) printed.add(line);
      if (commands.length > 0) print([PROTECT_FIRST, ...commands.map((line) => `  ${line}`), '']);
    },
    previewStop: (planned) => print(stopPreviewLines(planned, flags)),
    confirmStop: () => questions.ask(`Stop this deletion in the cluster ${cluster} now?`),
    onStopped: (keys, etcdPrefixes) => {
      print(stoppedLines(keys, etcdPrefixes));
      refusal = 'Nothing more was changed.';
    },
    preview: (prepared) => print(previewLines(prepared, cluster, flags)),
    confirm: ({ plan }) => questions.ask(`Write ${plan.count} of these keys now?`, refusal),
  };
}

function report(undo: Report, flags: UndoFlags): void {
  const { plan, point, done, stop, whyOnlyMissing } = undo;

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
    const to = pointJson(point);
    const preview = { preview: countsJson(plan.treatments), leftOut: leftOutOf(plan.leftOut, undo, flags) };
    const otherValues = otherValuesJson(undo, flags);
    const runsAgain = plan.remarks.get('runsAgain')?.keys.map(String) ?? [];
    const oldGeneration = plan.remarks.get('oldGeneration')?.keys.map(String) ?? [];
    const list = listJson(undo, flags.values === true);
    const json = {
      source: undo.source,
      to,
      until: flags.until,
      stop,
      whyOnlyMissing: whyOnlyMissing ?? undefined,
      ...preview,
      otherValues,
      runsAgain,
      oldGeneration,
      list,
      result,
    };
    process.stdout.write(`${prettyJson(json)}\n`);
  } else if (done === null) printLine(nothingWrittenText(undo));
  else {
    process.stdout.write(textOf([...resultLines(undo, done), ...leftOutLines(leftOut, undo.etcdPrefixes)]));
    if (inverse === null) return;
    const reach =
      undo.scope.kind === 'namespace' ? 'in the namespace' : 'of ALL keys that this command selects';
    printLine(
      done.inverse?.until === undefined ? `To undo this, and every later change ${reach}:` : 'To undo this:',
    );
    printLine(`  ${inverse}`);
  }
}

function pointJson(point: UndoPoint): object {
  const revision = String(point.revision);
  if ('place' in point) return { epoch: null, revision, atMs: null };
  return {
    epoch: point.ancestry.epoch.document.epoch,
    revision,
    atMs: point.atMs,
    earliestMs: point.earliestMs,
  };
}

function nothingWrittenText({ plan, stop }: UndoReport): string {
  if (plan.treatments.has('notArchived')) return 'Nothing was changed.';
  if (stop === null)
    return plan.count + plan.leftOut.size === 0 ? 'There is nothing to write.' : 'Nothing was changed.';
  return stop.hasLasted === null ? 'Nothing was changed.' : 'Nothing more was written.';
}
