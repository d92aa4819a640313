import { statusLine } from '../../assessment/phrase.ts';
import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { KeyCount } from '../../undo/key-counts.ts';
import type { PreparedUndo, UndoReport } from '../../undo/ports.ts';
import type { Treatment } from '../../undo/treatment.ts';
import type { Outcome } from '../../undo/write.ts';
import { plain } from '../common/colours.ts';
import { labelledLines, paragraph } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { pointText } from './history-text.ts';
import { leftOutLines, leftOutOf } from './left-out.ts';
import { otherValueLines } from './other-values.ts';

const PLANNED: Readonly<Record<Treatment, string>> = {
  bringBack: 'missing now, and will be put back',
  revert: 'changed or marked since, and will be REVERTED',
  prune: 'created since, and will be DELETED',
  recreated: 'created again since, and left as they are (see --overwrite)',
  changed: 'changed since, and left as they are (see --overwrite)',
  newer: 'created since, and left as they are (see --prune)',
  marked: 'STILL BEING DELETED (see --before-deletion)',
  markedPod: 'pods that stay marked. If nothing replaces one, undo its key once it is gone',
  changedLater: 'changed after --until, and left as they are',
  leaseEnded: 'left out, because their lease has ended (see --include-expired)',
  terminating: 'left out, because Kubernetes was already deleting them (choose an earlier --to)',
  notArchived: 'NOT reverted or deleted, because only missing keys can come back',
  unsafe: 'LEFT OUT, because they do not fit the cluster as it is now (see below)',
  same: 'already as they were, so nothing is written',
};

/** If only missing keys can come back, no option helps with these. */
const PLANNED_ONLY_MISSING: Readonly<Record<Treatment, string>> = {
  ...PLANNED,
  recreated: 'created again since, and left as they are',
  changed: 'changed since, and left as they are',
  newer: 'created since, and left as they are',
  marked: 'STILL BEING DELETED. Repeat this undo when they are gone',
};

const DONE: Readonly<Record<Outcome, string>> = {
  bringBack: 'put back',
  revert: 'reverted',
  prune: 'deleted',
  changedSince: 'left as they are, because somebody else wrote them after the preview',
  leaseEnded: 'left out, because their lease ended after the preview',
  tooLarge: 'NOT written, because they exceed etcd’s --max-request-bytes',
  unsafe: 'LEFT OUT, because the cluster has changed since the preview (see below)',
  stillMarked: 'were being deleted, and their mark was NOT removed. Run this command again',
  deletedAgain: 'written, but Kubernetes has DELETED them AGAIN',
};

/** A deleted key that does not come back is named, so these lists are longer than the others. */
const NOT_BACK: readonly Treatment[] = [
  'recreated',
  'changed',
  'changedLater',
  'markedPod',
  'leaseEnded',
  'terminating',
];
const SHORT_LIST = 10;

const NOTHING_DELETED =
  'No deletion of a key that existed at --to began in this period, apart from routine ones.';
const FOREIGN_ARCHIVE =
  'WARNING: the cluster does not write to this archive. The keys may be another cluster’s, and this archive cannot ' +
  'take the undo back.';
const NAMESPACE_LIMITS =
  'This does not bring back cluster-wide objects (PersistentVolumes, CustomResourceDefinitions, ClusterRoles and ' +
  'their bindings), what an aggregated API server keeps below another prefix, the contents of volumes, or anything ' +
  'that a finalizer removed, such as a load balancer.';

export function previewLines(undo: PreparedUndo, cluster: string, flags: UndoFlags): readonly string[] {
  const { scope, point, plan, whyOnlyMissing } = undo;
  const planned = whyOnlyMissing === null ? PLANNED : PLANNED_ONLY_MISSING;
  const shown = bytesText(Buffer.from(scope.text));
  const keys =
    scope.kind === 'namespace'
      ? `namespace ${shown}, below ${scope.etcdPrefix || '/'}`
      : `${scope.kind} ${shown}`;
  const remarked = (
    kind: Parameters<typeof plan.remarks.get>[0],
    text: (count: number) => string,
  ): readonly string[] => {
    const found = plan.remarks.get(kind);
    return found === undefined ? [] : ['', ...paragraph(text(found.count)), ...keyLines(found)];
  };
  return [
    ...labelledLines(
      [
        statusLine('cluster', cluster),
        statusLine('keys', flags.cascade === true ? `${keys}, and all dependents` : keys),
        statusLine(
          'back to',
          flags.beforeDeletion
            ? `each key’s deletion, if that began after ${pointText(point)}`
            : pointText(point),
        ),
      ],
      plain,
    ),
    ...warningLines(undo),
    '',
    ...(plan.treatments.size === 0
      ? [flags.beforeDeletion ? NOTHING_DELETED : 'No such keys existed then, and none exist now.']
      : countLines(planned, plan.treatments, ['same', 'unsafe'], flags.beforeDeletion ? NOT_BACK : [])),
    ...otherValueLines(undo, flags),
    ...remarked(
      'withoutLease',
      (count) => `${countOf(count, 'key')} will have no lease, and will never expire:`,
    ),
    ...remarked(
      'unmarked',
      () =>
        'These lose their mark for deletion, but a controller may remember it and delete what they own. Afterwards, ' +
        'RESTART kube-controller-manager, and any operator that has a finalizer on them:',
    ),
    ...remarked(
      'encrypted',
      (count) =>
        `${countOf(count, 'object')} cannot be read, probably because Kubernetes encrypts them. They are copied as they ` +
        'are, and kube-apiserver must still have their key. Their owners and addresses cannot be checked:',
    ),
    ...remarked(
      'volumeClaim',
      () => 'Check these claims and their volumes. The contents of an erased volume do not come back:',
    ),
    ...remarked(
      'ownerWasGone',
      () =>
        'If the garbage collector is still busy with the accident, it takes owners that come back for gone, and ' +
        'Kubernetes would ERASE these. To be sure, restart kube-controller-manager before you go on:',
    ),
    ...remarked(
      'nodePort',
      (count) =>
        `For up to 3 minutes, Kubernetes may give the node ports of ${countOf(count, 'Service')} to a new one:`,
    ),
    ...(scope.kind === 'namespace' && flags.cascade !== true ? ['', ...paragraph(NAMESPACE_LIMITS)] : []),
    ...leftOutLines(leftOutOf(plan.leftOut, undo, flags)),
    '',
  ];
}

function warningLines({ isOwnArchive, whyOnlyMissing }: PreparedUndo): readonly string[] {
  if (isOwnArchive) return [];
  if (whyOnlyMissing === null) return ['', ...paragraph(FOREIGN_ARCHIVE)];

  const limits =
    'Only missing keys can come back, and they may have had a later value. Check that this is the right cluster.';
  return ['', ...paragraph(`WARNING: ${whyOnlyMissing}. ${limits}`)];
}

export function resultLines(
  { plan }: PreparedUndo,
  done: NonNullable<UndoReport['done']>,
): readonly string[] {
  return [
    ...(plan.leftOut.size === 0
      ? []
      : [`${countOf(plan.leftOut.size, 'key')}: LEFT OUT, as the preview says`]),
    ...(done.outcomes.size === 0 ? ['No write was confirmed.'] : []),
    ...countLines(DONE, done.outcomes, ['bringBack', 'revert', 'prune', 'unsafe', 'deletedAgain']),
    ...done.deletedAgain.map((key) => `    ${printable(key)}`),
  ];
}

/**
 * @param unlisted the kinds whose keys are only counted
 * @param whole the kinds of which all known keys are listed
 */
function countLines<K extends string>(
  texts: Readonly<Record<K, string>>,
  counts: ReadonlyMap<K, KeyCount>,
  unlisted: readonly K[],
  whole: readonly K[] = [],
): readonly string[] {
  return (Object.keys(texts) as K[]).flatMap((kind) => {
    const found = counts.get(kind);
    if (found === undefined) return [];
    return [
      `${countOf(found.count, 'key')}: ${texts[kind]}`,
      ...(unlisted.includes(kind) ? [] : keyLines(found, whole.includes(kind))),
    ];
  });
}

function keyLines({ count, keys: known }: KeyCount, isWhole = false): readonly string[] {
  const keys = isWhole ? known : known.slice(0, SHORT_LIST);
  const rest = count > keys.length ? [`and ${count - keys.length} more`] : [];
  return [...keys.map(bytesText), ...rest].map((line) => `    ${line}`);
}

export const countsJson = (counts: ReadonlyMap<string, KeyCount>): Record<string, number> =>
  Object.fromEntries([...counts].map(([kind, { count }]) => [kind, count]));
