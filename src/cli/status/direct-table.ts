import { timeOf } from '../../assessment/archive-status.ts';
import { type Highlight, highlight, type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { command, type Message, sentences } from '../../base/message.ts';
import { printableAll } from '../../base/printable-text.ts';
import type { DirectMember, DirectStatus } from '../../runtime/direct/direct-status.ts';
import type { Paint } from '../common/colours.ts';
import { alignColumns } from '../common/output.ts';
import { labelledLines, labelledSection, paragraph, textOf } from '../common/text-layout.ts';
import { paintPhrase } from './paint-phrase.ts';

const HEADLINES: Readonly<Record<DirectStatus['quorum'], Highlight>> = {
  confirmed: highlight('has a quorum', 'good'),
  unconfirmed: highlight('has no quorum among the members that respond', 'bad'),
  unknown: highlight('is in an unknown state, because no member responds', 'bad'),
};

const HEADINGS = ['SLOT', 'EPOCH', 'ROLE', 'REVISION', 'HOST', 'STATE'];
const NONE_FOUND =
  'No members were found. Add the scheduler’s --config, --master, --state-dir or --zk-framework-persist, or name a ' +
  'supervisor with --member. Also check --framework-name.';

/** The output of `etcd-mesos status --direct`. */
export function renderDirectStatus(found: DirectStatus, paint: Paint): string {
  const { name, quorum, sources, members, archive, copy, old } = printableAll(found);
  const summary = [
    ...sources.map(({ source, failed, message }) =>
      failed
        ? statusLine(source, highlight('cannot be read', 'bad'), `: ${message}`)
        : statusLine(source, message),
    ),
    statusLine('archive', describeArchive(archive)),
    ...(copy === undefined ? [] : [statusLine('second location', describeArchive(copy))]),
    ...oldClusterLines(old, members),
  ];
  const problems = members.flatMap(({ slot, hostname, problem }) =>
    problem === null ? [] : [statusLine(slot ?? hostname, problem)],
  );
  const serving = members.filter(({ hasQuorum }) => hasQuorum);
  const clusters = new Set(serving.flatMap(({ status }) => status?.identity?.clusterId ?? []));
  if (clusters.size > 1)
    problems.unshift(
      statusLine('-', highlight('several clusters accept writes', 'bad'), `: ${[...clusters].join(', ')}`),
    );
  const endpoints = new Set(
    serving
      .flatMap(({ status }) => status?.probe?.confirmedMembers ?? [])
      .flatMap(({ isLearner, clientUrls }) => (isLearner ? [] : clientUrls)),
  );
  return textOf([
    `${paint(name, 'bold')} ${paintPhrase([HEADLINES[quorum]], paint)}`,
    ...labelledLines(summary, paint),
    '',
    ...(members.length === 0 ? paragraph(NONE_FOUND) : alignColumns([HEADINGS, ...members.map(rowOf)])),
    ...labelledSection('problems', problems, paint),
    ...(endpoints.size === 0 || clusters.size > 1 ? [] : ['', `endpoints: ${[...endpoints].join(',')}`]),
  ]);
}

function oldClusterLines(old: DirectStatus['old'], members: readonly DirectMember[]): readonly StatusLine[] {
  const label = 'old cluster';
  if (old === undefined) {
    const mayBeMoving =
      members.some(({ status }) => status?.phase === 'idle') &&
      members.every(({ status }) => status?.identity == null);
    return mayBeMoving
      ? [statusLine(label, 'not asked. In a move, add --move-from to see whether it is read-only')]
      : [];
  }
  if ('problem' in old) return [statusLine(label, highlight('cannot be read', 'bad'), `: ${old.problem}`)];
  const name = `${old.from.join(',')}, at revision ${old.revision}, `;
  if (old.fence === null) return [statusLine(label, name, 'is not read-only')];
  return [
    statusLine(
      label,
      name,
      highlight('was made read-only', 'bad'),
      ` by the move ${old.fence}, and refuses writes. See docs/migrate.md before you disarm the alarm`,
    ),
  ];
}

function rowOf(member: DirectMember): readonly string[] {
  const { slot, hostname, status } = member;
  const epoch = String(status?.identity?.epoch ?? '-');
  return [slot ?? '-', epoch, roleOf(member), status?.probe?.revision ?? '-', hostname, stateOf(member)];
}

function roleOf({ status }: DirectMember): string {
  if (status?.probe == null) return '-';
  const { isLearner, leaderId, memberId } = status.probe;
  if (isLearner) return 'learner';
  return leaderId === memberId ? 'leader' : 'voter';
}

function stateOf({ hasQuorum, status }: DirectMember): string {
  if (status === null) return 'no response';
  if (hasQuorum) return 'healthy';
  return status.probe?.isLearner === false ? 'no quorum' : status.phase;
}

function describeArchive(archive: DirectStatus['archive']): Message {
  if (archive === null) return 'not read, because --archive is not set';
  if ('problem' in archive) return `cannot be read: ${archive.problem}`;
  const epoch = archive.epochs.at(-1);
  const range = epoch?.restorable.at(-1);
  const damage =
    archive.damaged.length === 0 ? '' : sentences`; a part is damaged, see ${command('backup list')}`;
  if (epoch === undefined || range === undefined)
    return sentences`${archive.place} has nothing to restore${damage}`;
  const time = range.toMs === null ? '' : ` of ${timeOf(range.toMs)}`;
  return sentences`${archive.place} can restore epoch ${epoch.document.epoch} up to revision ${range.to}${time}${damage}`;
}
