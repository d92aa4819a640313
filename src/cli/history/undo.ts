import { reportSource, type SourceReport } from '../../backup/reading/open-backups.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import { describeError } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { shownLocation } from '../../runtime/archive/snapshot-location.ts';
import { openExternalTarget } from '../../runtime/history/external-target.ts';
import { openScheduledTarget, type UndoTarget } from '../../runtime/history/undo.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { fallsShort } from '../../undo/check.ts';
import type { GivenScope } from '../../undo/history/history.ts';
import type { ClusterPorts, UndoReport } from '../../undo/ports.ts';
import type { UndoPoint, UndoRequest } from '../../undo/request.ts';
import { runSnapshotUndo, runUndo } from '../../undo/undo.ts';
import { UndoError } from '../../undo/undo-error.ts';
import { progressOn } from '../backup/progress.ts';
import { Questions } from '../common/confirm.ts';
import { prettyJson, printLine } from '../common/output.ts';
import { connect } from '../common/scheduler-flags.ts';
import { textOf } from '../common/text-layout.ts';
import { findClusterIds } from './archived-clusters.ts';
import { readEtcdAccess } from './endpoint-flags.ts';
import type { UndoFlags } from './history-flags.ts';
import { leftOutLines, leftOutOf } from './left-out.ts';
import { otherValuesJson } from './other-values.ts';
import { RELAPSE, stopPreviewLines, stoppedLines } from './stop-text.ts';
import { momentsOf, reading, readingSnapshot, remark, remarkOnEpochs } from './stream-output.ts';
import { inverseOf, momentOf, repetitionOf } from './undo-commands.ts';
import { countsJson, listJson, previewLines, resultLines } from './undo-text.ts';
import { PROTECT_FIRST, retainCommands } from './volume-patches.ts';

/** A snapshot file has no `source`. */
type Report = UndoReport & { readonly source?: SourceReport };

/** Runs `etcd-mesos backup undo`. */
export async function undoKeys(scope: GivenScope, flags: UndoFlags): Promise<void> {
  const { to, until } = flags;
  for (const moment of [to, until ?? to]) parseTarget(moment);

  const target = await openTarget(scope, flags);
  const result = await undoInto(target, scope, flags).finally(target.close);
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
      hint: sentences`To write the rest, run ${command('backup undo')} again, with ${repetitionOf(scope, flags, momentOf(point))}.`,
    },
  );
}

async function openTarget(scope: GivenScope, flags: UndoFlags): Promise<UndoTarget> {
  const access = readEtcdAccess(flags);
  if (access !== null) return await openExternalTarget(access, remark);

  const { to, epoch, snapshot } = flags;
  const repetition = repetitionOf(scope, flags, { to, epoch, snapshot: snapshot && shownLocation(snapshot) });
  return await openScheduledTarget(await connect(flags), repetition, flags.etcdPasswordFile);
}

async function undoInto(target: UndoTarget, scope: GivenScope, flags: UndoFlags): Promise<Report | null> {
  const { client, view, notify } = target;
  const request = requestOf(scope, flags);
  if (notify === null) remark('Without a scheduler, no audit log records this undo.');

  const withPorts = async <T>(signal: AbortSignal, run: (ports: ClusterPorts) => Promise<T>): Promise<T> => {
    const questions = new Questions(flags, signal);
    const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
    try {
      return await run({
        ...dialogue(questions, target.name, flags),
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

  if (flags.snapshot !== undefined) {
    const file = { location: flags.snapshot, moment: flags.to, workDir: flags.workDir };
    return await readingSnapshot(file, (snapshot) =>
      withPorts(snapshot.signal, (ports) => {
        const archivedClusterIds = (): Promise<readonly string[]> => findClusterIds(flags, snapshot.signal);
        return runSnapshotUndo(request, snapshot, { ...ports, archivedClusterIds });
      }),
    ).finally(endDespiteHungFiles);
  }

  // The newest epoch must have what the undo overwrites.
  const moments = [...momentsOf([flags.to, flags.until], flags), ...momentsOf(['head'], {})];
  return await reading(flags, { moments, followsWriter: true }, async (history, { chosen }) => {
    await remarkOnEpochs(history, [flags.to, flags.until], flags);
    const undone = await withPorts(history.signal, (ports) =>
      runUndo(request, { ...ports, history, target: target.oversight }),
    );
    return undone && { ...undone, source: reportSource(chosen) };
  });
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
    otherClusterId: flags.intoOtherCluster,
    isDryRun: flags.dryRun === true,
    listsAll: flags.list === true || flags.json === true,
  };
}

/** The previews and questions of both phases. */
function dialogue(
  questions: Questions,
  cluster: string,
  flags: UndoFlags,
): Pick<ClusterPorts, 'protect' | 'previewStop' | 'confirmStop' | 'onStopped' | 'preview' | 'confirm'> {
  const stream = flags.json === true ? process.stderr : process.stdout;
  const print = (lines: readonly string[]): void => void stream.write(textOf(lines));
  const printed = new Set<string>();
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
    const list = listJson(undo);
    const json = {
      source: undo.source,
      to,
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
