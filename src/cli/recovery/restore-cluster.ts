import { highlight, type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import { distanceText, writtenText } from '../../backup/restore/restore-timing.ts';
import { option, sentences } from '../../base/message.ts';
import { type RestorePreview, restorePreviewSchema } from '../../protocol/api/recoveries.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { paintFor } from '../common/colours.ts';
import { Questions } from '../common/confirm.ts';
import { printNote } from '../common/output.ts';
import { connect } from '../common/scheduler-flags.ts';
import { labelledLines, paragraph, textOf } from '../common/text-layout.ts';
import { type ApprovalFlags, approve, assertHostsOff, previewStream, printConsequences } from './approval.ts';
import {
  AFTER_RESTORE,
  describeRunningControllers,
  describeUnseenControllers,
  encryptionWarnings,
} from './kubernetes-advice.ts';
import { RecoveryCommandError } from './recovery-error.ts';

const CONSEQUENCE =
  'The backup is read and checked first. Then all members will be stopped, and clients will get errors until the ' +
  'restore has finished. The members’ current data is archived before it is replaced. The revision is then raised, ' +
  'so watching clients must read their keys again.';
const AUTHENTICATION =
  'etcd authentication is enabled. Users and roles go back to those of the full backup before that point. ' +
  'If authentication was disabled then, the restore is cancelled after the members have been stopped, ' +
  'unless you add --allow-no-authentication.';

export interface RestoreFlags extends ApprovalFlags {
  readonly to: string;
  readonly epoch?: number;
  readonly allowRunningControllers?: true;
}

/** Runs `etcd-mesos restore --into-cluster`. */
export async function restoreIntoCluster(flags: RestoreFlags): Promise<void> {
  // Validate the target here, so that a mistake gives the same error and exit code as in an offline restore.
  parseTarget(flags.to);
  const client = await connect(flags);
  const query = new URLSearchParams({ to: flags.to });
  if (flags.epoch !== undefined) query.set('epoch', String(flags.epoch));
  const preview = await client.read(`/v1/restore?${query}`, restorePreviewSchema);
  const view = await client.view();
  if (view.epoch === null) {
    throw new RecoveryCommandError('nothing-to-recover', 'the cluster has not been created yet', {
      hint: sentences`To create a cluster from its archive, start with ${option('--bootstrap', 'restore')}.`,
    });
  }
  if (preview.source !== undefined) printNote(preview.source);

  const replaces = view.epoch.number;
  const stream = previewStream(flags);
  stream.write(textOf(labelledLines(previewLines(view, replaces, preview), paintFor(stream, process.env))));
  await client.assertAllowed('/v1/restore');
  assertHostsOff(view, flags);
  const hasAuthentication =
    view.recovery.outlook?.authentication ??
    view.authentication ??
    view.blocked.some(({ code }) => code === 'needs-user');
  const { kubernetes } = preview;
  const running = describeRunningControllers(preview);
  const ofControllers = running ?? (kubernetes && describeUnseenControllers(kubernetes));

  const consequences = ofControllers === undefined ? [CONSEQUENCE] : [ofControllers, CONSEQUENCE];
  if (hasAuthentication) consequences.push(AUTHENTICATION);
  if (kubernetes !== undefined) consequences.push(...encryptionWarnings(kubernetes));
  printConsequences(flags, consequences);
  if (!(await isAgreed(flags, running !== null))) return;

  const { target, full: to = target, epoch } = preview.point;
  await approve(client, flags, { path: '/v1/restore', body: { to, epoch, replaces } });

  const hasSucceeded = flags.wait === true && (process.exitCode ?? 0) === 0;
  if (hasSucceeded && kubernetes?.isCertain) stream.write(textOf(['', ...paragraph(AFTER_RESTORE)]));
}

async function isAgreed(flags: RestoreFlags, hasControllers: boolean): Promise<boolean> {
  const questions = new Questions(flags);
  try {
    if (hasControllers && flags.allowRunningControllers !== true) {
      const question = 'Go on although the controllers may delete restored objects?';
      if (!(await questions.askBeyondYes(question, '--allow-running-controllers'))) return false;
    }
    return await questions.ask('Restore now?');
  } finally {
    questions.close();
  }
}

function previewLines(
  view: PublishedView,
  epoch: number,
  { point, revision, ...timing }: RestorePreview,
): readonly StatusLine[] {
  const current = [...view.members.map((member) => member.revision), view.recovery.outlook?.knownRevision]
    .map((text) => BigInt(text ?? 0))
    .reduce((highest, next) => (next > highest ? next : highest));
  // Restoring to the current epoch's `head` keeps the members' data, because that data is archived first.
  const isLatest = point.epoch === epoch && parseTarget(point.target).kind === 'head';
  const time = writtenText(timing);
  const distance = distanceText(point.target, timing);
  return [
    statusLine(
      'cluster',
      `${view.framework.name}, epoch ${epoch}, revision ${current === 0n ? 'unknown' : current}`,
    ),
    statusLine('back to', `epoch ${point.epoch}, revision ${revision}${time}`),
    ...(point.full === undefined ? [] : [statusLine(null, `full backup ${point.full}`)]),
    ...(distance === null ? [] : [statusLine(null, distance)]),
    isLatest
      ? statusLine('discards', 'only writes that are neither in the archive nor on a remaining disk')
      : statusLine(
          'discards',
          highlight(`every write after revision ${revision}`, 'bad'),
          ', including those that clients make until the members stop',
        ),
  ];
}
