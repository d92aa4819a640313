import { statusLine } from '../../assessment/phrase.ts';
import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { quote } from '../../base/shell-quote.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import type { Scope } from '../../undo/history/selection.ts';
import type { KeyCount } from '../../undo/key-counts.ts';
import {
  isNamespaced,
  nameObject,
  nameText,
  objectArgument,
  parseObjectName,
} from '../../undo/kubernetes/names.ts';
import { hasOwner } from '../../undo/kubernetes/objects.ts';
import type { UndoPlan } from '../../undo/plan.ts';
import type { DoneUndo, PreparedUndo } from '../../undo/ports.ts';
import { isWrite, type Treatment } from '../../undo/treatment.ts';
import type { Outcome } from '../../undo/write.ts';
import { plain } from '../common/colours.ts';
import { labelledLines, paragraph } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { pointText } from './history-text.ts';
import { leftOutLines, leftOutOf } from './left-out.ts';
import { accountFor, shownKey } from './object-lists.ts';
import { otherValueLines } from './other-values.ts';
import { recreatedLines } from './recreated-keys.ts';
import { bytesField } from './stream-output.ts';
import { changedFieldLines, changedFieldsJson } from './undo-fields.ts';
import { remarkLines } from './undo-remarks.ts';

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
  helmUnfinished:
    'left out, because Helm was changing the release then (choose an earlier --to, or helm rollback)',
  notArchived: 'NOT reverted or deleted, because only missing keys can come back',
  unsafe: 'LEFT OUT, because they do not fit the cluster as it is now (see below)',
  excepted: 'left out by --except, or because they cannot do without such a key',
  controlled: 'left to their controllers, such as pods that are made anew',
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
  'helmUnfinished',
  'excepted',
];
const ONLY_COUNTED: readonly Outcome[] = ['bringBack', 'revert', 'prune', 'unsafe', 'deletedAgain'];
const SHORT_LIST = 10;
const LONG_LIST = 100;
const NAMES_IN_HEAD = 3;

const NOTHING_DELETED =
  'No deletion of a key that existed at --to began in this period, apart from routine ones.';
const FOREIGN_ARCHIVE =
  'WARNING: the cluster does not write to this archive, so this archive cannot take the undo back.';
const LIST_HINT = 'To see every key, add --list.';

export function previewLines(undo: PreparedUndo, cluster: string, flags: UndoFlags): readonly string[] {
  const { scope, point, plan, unknownNames } = undo;
  const keys = scopeText(scope, undo.etcdPrefixes);
  const moment = pointText(point);
  const head = [
    statusLine('cluster', cluster),
    statusLine('keys', flags.cascade === true ? `${keys}, and all dependents` : keys),
    statusLine(
      'back to',
      flags.beforeDeletion ? `each key’s deletion, if that began after ${moment}` : moment,
    ),
  ];

  return [
    ...labelledLines(head, plain),
    ...warningLines(undo),
    '',
    ...unknownNames.map((name) => printable(`There was no ${nameText(name)} at --to.`)),
    ...(plan.treatments.size === 0 ? emptyLines(undo, flags) : treatmentLines(undo, flags)),
    ...changedFieldLines(undo, flags),
    ...recreatedLines(undo, flags),
    ...otherValueLines(undo, flags),
    ...remarkLines(undo, flags.list ? Number.POSITIVE_INFINITY : SHORT_LIST),
    ...leftOutLines(leftOutOf(plan.leftOut, undo, flags), undo.etcdPrefixes),
    '',
  ];
}

function scopeText(scope: Scope, etcdPrefixes: readonly string[]): string {
  if (scope.kind === 'object') {
    const { names } = scope;
    const named =
      names.length > NAMES_IN_HEAD ? countOf(names.length, 'object') : names.map(nameText).join(', ');
    return `${printable(named)} and what ${names.length === 1 ? 'it owns' : 'they own'}`;
  }

  const shown = bytesText(Buffer.from(scope.text));
  if (scope.kind === 'namespace') return `namespace ${shown}, below ${scope.etcdPrefix || '/'}`;
  const name = scope.kind === 'key' ? shownKey(scope.text, etcdPrefixes) : shown;
  return name === shown ? `${scope.kind} ${shown}` : name;
}

function emptyLines({ scope }: PreparedUndo, flags: UndoFlags): readonly string[] {
  let finding = 'No such keys existed then, and none exist now.';
  if (flags.until !== undefined) finding = 'No such key has changed between --to and --until.';
  if (flags.beforeDeletion) finding = NOTHING_DELETED;

  const name = scope.kind === 'key' ? parseObjectName(String(scope.text)) : null;
  if (name === null || isNamespaced(name) === null) return [finding];

  const namespace = name.namespace ?? (isNamespaced(name) ? 'NAMESPACE' : null);
  const option = `--object ${printable(quote(objectArgument({ ...name, namespace })))}`;
  return [finding, `The argument is taken as an etcd key. For a Kubernetes object, write ${option}`];
}

function treatmentLines({ plan, etcdPrefixes, whyOnlyMissing }: PreparedUndo, flags: UndoFlags): string[] {
  const texts = whyOnlyMissing === null ? PLANNED : PLANNED_ONLY_MISSING;
  const lines: string[] = [];
  let hidesWrites = false;

  for (const treatment of Object.keys(texts) as Treatment[]) {
    const found = plan.treatments.get(treatment);
    if (found === undefined) continue;
    if (treatment === 'same' && plan.count > 0 && !wantsDetails()) continue;

    lines.push(`${countOf(found.count, 'key')}: ${texts[treatment]}`);
    if (treatment === 'same' || treatment === 'unsafe' || (treatment === 'controlled' && !flags.list))
      continue;

    const objects = plan.objects.get(treatment) ?? [];
    const plainKeys = plainKeysOf(plan, treatment);
    if (flags.list) {
      const names = objects.map(({ key }) => shownKey(key, etcdPrefixes));
      for (const name of [...plainKeys.keys.map(bytesText), ...names]) lines.push(`    ${name}`);
      continue;
    }

    const namesMax = flags.beforeDeletion && NOT_BACK.includes(treatment) ? LONG_LIST : SHORT_LIST;
    const listed = [
      ...keyLines(plainKeys, namesMax, bytesText),
      ...accountFor(objects, isWrite(treatment) ? Number.POSITIVE_INFINITY : namesMax),
    ];
    for (const line of listed) lines.push(line);

    const isCounted =
      plainKeys.count > namesMax || objects.some((each) => hasOwner(each) || each.resource === 'events');
    hidesWrites ||= isWrite(treatment) && isCounted;
  }
  return hidesWrites ? [...lines, LIST_HINT] : lines;
}

function plainKeysOf(plan: UndoPlan, treatment: Treatment): KeyCount {
  const { count: all = 0, keys = [] } = plan.treatments.get(treatment) ?? {};
  const count = all - (plan.objects.get(treatment)?.length ?? 0);
  return { count, keys: keys.slice(0, count) };
}

/** Every selected key that is not as it was. */
export function listJson(undo: PreparedUndo, showsValues = false): object[] {
  const { plan } = undo;
  const treatments = [...plan.treatments.keys()].filter((treatment) => treatment !== 'same');
  return treatments.flatMap((treatment) => [
    ...plainKeysOf(plan, treatment).keys.map((key) => ({ ...bytesField('key', key), treatment })),
    ...(plan.objects.get(treatment) ?? []).map((object) => {
      const name = nameObject(object);
      return {
        key: object.key,
        treatment,
        object: name === null ? undefined : objectArgument(name),
        ...changedFieldsJson(object.key, undo, showsValues),
      };
    }),
  ]);
}

function warningLines({ isOwnArchive, whyOnlyMissing }: PreparedUndo): readonly string[] {
  if (isOwnArchive) return [];
  if (whyOnlyMissing === null) return ['', ...paragraph(FOREIGN_ARCHIVE)];

  const limits =
    'Only missing keys can come back, and they may have had a later value. Check that this is the right cluster.';
  return ['', ...paragraph(`WARNING: ${whyOnlyMissing}. ${limits}`)];
}

export function resultLines({ plan, etcdPrefixes }: PreparedUndo, done: DoneUndo): readonly string[] {
  const show = (key: Buffer | string): string => shownKey(key, etcdPrefixes);
  const lines: string[] = [];
  if (plan.leftOut.size > 0)
    lines.push(`${countOf(plan.leftOut.size, 'key')}: LEFT OUT, as the preview says`);
  if (done.outcomes.size === 0) lines.push('No write was confirmed.');

  for (const outcome of Object.keys(DONE) as Outcome[]) {
    const found = done.outcomes.get(outcome);
    if (found === undefined) continue;

    lines.push(`${countOf(found.count, 'key')}: ${DONE[outcome]}`);
    if (!ONLY_COUNTED.includes(outcome)) lines.push(...keyLines(found, SHORT_LIST, show));
  }
  return [...lines, ...done.deletedAgain.map((key) => `    ${show(key)}`)];
}

function keyLines({ count, keys }: KeyCount, namesMax: number, show: (key: Buffer) => string): string[] {
  const names = keys.slice(0, namesMax).map(show);
  if (count > names.length) names.push(`and ${count - names.length} more`);
  return names.map((name) => `    ${name}`);
}

export const countsJson = (counts: ReadonlyMap<string, KeyCount>): Record<string, number> =>
  Object.fromEntries([...counts].map(([kind, { count }]) => [kind, count]));
