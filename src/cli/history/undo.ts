import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { COMMAND_CHARACTERS_MAX, UNDO_PATH, type UndoNotice } from '../../protocol/api/undo.ts';
import type { GivenScope } from '../../runtime/history/history.ts';
import { parseTarget } from '../../runtime/history/moments.ts';
import {
  type PreparedUndo,
  reachCluster,
  UndoError,
  type UndoRequest,
  type UndoResult,
  WRITES,
  withPreparedUndo,
  writeUndo,
} from '../../runtime/history/undo.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { progressOn } from '../backup/progress.ts';
import { confirm } from '../common/confirm.ts';
import { prettyJson, printLine } from '../common/output.ts';
import { connect, defaultSchedulerUrl } from '../common/scheduler-flags.ts';
import { textOf } from '../common/text-layout.ts';
import type { UndoFlags } from './history.ts';
import { optionsText, undoCommand, wordOf } from './history-text.ts';
import { reading, remark } from './stream-output.ts';
import { countsJson, previewLines, resultLines } from './undo-text.ts';

type Client = Awaited<ReturnType<typeof reachCluster>>;

const LAST_REVISION_MS = 5_000;

/** Runs `etcd-mesos backup undo`. */
export async function undoKeys(scope: GivenScope, flags: UndoFlags): Promise<void> {
  const { to, until, epoch, overwrite = false, prune = false, includeExpired: expired = false } = flags;
  for (const moment of [to, until ?? to]) parseTarget(moment);
  const request: UndoRequest = { scope, to, until, epoch, overwrite, prune, expired };
  const scheduler = await connect(flags);
  await notify(scheduler, { stage: 'preview', command: commandOf(scope, flags, { to, epoch }) });
  const view = await scheduler.view();
  const client = await reachCluster(scheduler, view, flags.etcdPasswordFile);
  try {
    // After Ctrl-C, `reading` would replace an error that says how to go on.
    const unfinished = await reading(flags, (history) =>
      withPreparedUndo(history, client, request, async (prepared) => {
        const isOwnArchive = view.archive?.id === history.archive.id;
        const stream = flags.json === true ? process.stderr : process.stdout;
        stream.write(textOf(previewLines(prepared, { framework: view.framework.name, isOwnArchive })));
        await prepared.check(await scheduler.view());
        if (flags.dryRun === true || prepared.plan.count === 0) report(prepared, null, flags);
        else if (await confirm(`Write ${prepared.plan.count} of these keys now?`, flags, history.signal))
          return await write(prepared, {
            scheduler,
            client,
            flags,
            scope,
            isOwnArchive,
            signal: history.signal,
          });
        return null;
      }),
    );
    if (unfinished !== null) throw unfinished;
  } finally {
    client.close();
  }
}

interface Writing {
  readonly scheduler: SchedulerClient;
  readonly client: Client;
  readonly scope: GivenScope;
  readonly flags: UndoFlags;
  /** Whether the archive will have the cluster's present keys, which are needed to take the undo back. */
  readonly isOwnArchive: boolean;
  readonly signal: AbortSignal;
}

/** Returns an error if the undo has stopped half-way. */
async function write(
  prepared: PreparedUndo,
  { scheduler, client, scope, flags, isOwnArchive, signal }: Writing,
): Promise<UndoError | null> {
  const { plan, point } = prepared;
  await prepared.check(await scheduler.view());
  const before = await client.revision(signal);
  const command = commandOf(scope, flags, { to: point.revision, epoch: point.ancestry.epoch.document.epoch });
  const notice = { command, revisionBefore: String(before) };
  await notify(scheduler, { ...notice, stage: 'writing', keys: plan.count });
  remark(`The cluster is at revision ${before}.`);
  const clock = createSystemClock();
  const result: UndoResult = { outcomes: new Map(), lastRevision: null };
  const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
  const onProgress = (done: number): void =>
    progress.step({ step: 'writing', done, total: plan.count, unit: 'keys' });
  const failure = await writeUndo(plan, result, {
    client,
    clock,
    onProgress,
    signal,
  }).then(
    () => null,
    (cause: unknown) => ({ cause }),
  );
  progress.end();
  const keys = WRITES.reduce((sum, kind) => sum + (result.outcomes.get(kind)?.count ?? 0), 0);
  await notify(scheduler, { ...notice, stage: failure === null ? 'finished' : 'stopped', keys }).catch(
    (error: unknown) =>
      remark(`The audit log has the start of this undo, but not its end: ${describeError(error)}`),
  );
  // A write that failed may have been applied all the same.
  const last =
    failure === null
      ? result.lastRevision
      : await withDeadline(clock, LAST_REVISION_MS, new AbortController().signal, (limited) =>
          client.revision(limited),
        ).catch(() => result.lastRevision);
  const inverse =
    isOwnArchive && last !== null && last > before ? inverseOf(prepared, flags, { before, last }) : null;
  report(prepared, { ...result, before, inverse }, flags);
  if (result.outcomes.has('tooLarge')) process.exitCode = 1;
  if (failure === null) return null;
  return new UndoError(
    'unfinished',
    `stopped after ${keys} of ${plan.count} keys: ${describeError(failure.cause)}`,
    {
      ...failure,
      hint: `To write the rest, run etcd-mesos backup undo again, with ${command}.`,
    },
  );
}

function report(
  prepared: PreparedUndo,
  done: (UndoResult & { readonly before: bigint; readonly inverse: string | null }) | null,
  { json }: UndoFlags,
): void {
  const { plan, point } = prepared;
  if (json === true) {
    const result = done && {
      revisionBefore: String(done.before),
      keys: countsJson(done.outcomes),
      undoCommand: done.inverse,
    };
    const to = {
      epoch: point.ancestry.epoch.document.epoch,
      revision: String(point.revision),
      atMs: point.atMs,
    };
    process.stdout.write(`${prettyJson({ to, preview: countsJson(plan.treatments), result })}\n`);
  } else if (done === null)
    printLine(plan.count === 0 ? 'There is nothing to write.' : 'Nothing was changed.');
  else {
    process.stdout.write(textOf(resultLines(done.outcomes)));
    if (done.inverse === null) return;
    printLine(
      isWholeNamespace(prepared) ? 'To undo this, and every later change in the namespace:' : 'To undo this:',
    );
    printLine(`  ${done.inverse}`);
  }
}

/** The options that repeat this undo. */
function commandOf(
  { kind, text }: GivenScope,
  flags: UndoFlags,
  point: { to: string | bigint; epoch: number | undefined },
): string {
  const { until, overwrite, prune, includeExpired, etcdPrefix } = flags;
  return scoped(
    { kind, text },
    { 'etcd-prefix': etcdPrefix, ...point, until, overwrite, prune, 'include-expired': includeExpired },
  );
}

/** The command that takes back the writes of this undo, and leaves later writes of others alone. */
function inverseOf(
  prepared: PreparedUndo,
  flags: UndoFlags,
  { before, last }: { readonly before: bigint; readonly last: bigint },
): string {
  const { scope } = prepared;
  const options = {
    'etcd-prefix': scope.kind === 'namespace' ? scope.etcdPrefix || '/' : flags.etcdPrefix,
    to: before,
    // What controllers have created since must not outlive a Namespace that is deleted again.
    until: isWholeNamespace(prepared) ? undefined : last,
    overwrite: true,
    prune: true,
    scheduler: flags.scheduler === defaultSchedulerUrl(process.env) ? undefined : flags.scheduler,
    'token-file': flags.tokenFile,
    'etcd-password-file': flags.etcdPasswordFile,
  } as const;
  return scoped(scope, options, (text) => undoCommand(flags, text));
}

const isWholeNamespace = ({ scope, plan }: PreparedUndo): boolean =>
  scope.kind === 'namespace' && plan.bringsBackNamespace;

function scoped(
  { kind, text }: Pick<GivenScope, 'kind' | 'text'>,
  options: Parameters<typeof optionsText>[0],
  complete = (text: string): string => text,
): string {
  if (kind !== 'key') return complete(optionsText({ [kind]: text, ...options }));
  return `${complete(optionsText(options))}${String(text).startsWith('-') ? ' --' : ''} ${wordOf(text)}`;
}

async function notify(scheduler: SchedulerClient, notice: UndoNotice): Promise<void> {
  await scheduler.post(UNDO_PATH, { ...notice, command: notice.command.slice(0, COMMAND_CHARACTERS_MAX) });
}
