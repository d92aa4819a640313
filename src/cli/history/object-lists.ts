import { isUtf8 } from 'node:buffer';
import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import type { ObjectKey } from '../../undo/kubernetes/keys.ts';
import { findKind } from '../../undo/kubernetes/kinds.ts';
import { keyText, objectText } from '../../undo/kubernetes/names.ts';
import { hasOwner, type KubeObject } from '../../undo/kubernetes/objects.ts';
import { SCREEN_COLUMNS } from '../common/text-layout.ts';

/* Lists of Kubernetes' objects, in kubectl's words. */

const COUNT_COLUMNS = 7;

/** A key as people read it: the name of its object, if it has one. */
export function shownKey(key: Buffer | string, etcdPrefixes: readonly string[]): string {
  if (typeof key !== 'string' && !isUtf8(key)) return bytesText(key);

  const text = keyText(String(key), etcdPrefixes);
  return text === String(key) ? bytesText(Buffer.from(key)) : printable(text);
}

/** Such as `2 deployments`, for each kind. */
export function countKinds(objects: readonly ObjectKey[]): string[] {
  return [...Map.groupBy(objects, ({ resource }) => resource)].map(([resource, { length }]) => {
    const kind = findKind(resource);
    return printable(countOf(length, kind?.singular ?? resource, kind?.plural ?? resource));
  });
}

/** The number of the objects and their names, kind after kind. With `--verbose`, each kind has a row. */
export function namesByKind(objects: readonly ObjectKey[], namesMax: number): string[] {
  const kinds = [...Map.groupBy(objects, ({ resource }) => resource).values()];
  const namesOf = (all: readonly ObjectKey[]): string[] => {
    const names = all.slice(0, namesMax).map((object) => printable(objectText(object)));
    return all.length > namesMax ? [...names, `and ${all.length - namesMax} more`] : names;
  };

  if (wantsDetails()) return kinds.flatMap((all) => countedRow(all.length, namesOf(all)));
  return objects.length === 0 ? [] : countedRow(objects.length, kinds.flatMap(namesOf));
}

/** Names the objects that have no owner, and counts the others. */
export function accountFor(objects: readonly KubeObject[], namesMax: number): string[] {
  const events = objects.filter(({ resource }) => resource === 'events');
  const others = objects.filter(({ resource }) => resource !== 'events');
  const owned = others.filter(hasOwner);
  const lines = namesByKind(
    others.filter((object) => !hasOwner(object)),
    namesMax,
  );

  const [first, ...rest] = countKinds(owned);
  if (first !== undefined) lines.push(...countedRow(owned.length, [`with an owner: ${first}`, ...rest]));
  if (events.length > 0) lines.push(...countedRow(events.length, [events.length === 1 ? 'event' : 'events']));
  return lines;
}

/** Wraps between the items, so that each can be searched for. */
function countedRow(count: number, items: readonly string[]): string[] {
  const lines: string[] = [];
  let line = String(count).padStart(COUNT_COLUMNS);

  for (const [at, item] of items.entries()) {
    if (at === 0) line += `  ${item}`;
    else if (line.length + item.length + 3 <= SCREEN_COLUMNS) line += `, ${item}`;
    else {
      lines.push(`${line},`);
      line = `${' '.repeat(COUNT_COLUMNS)}  ${item}`;
    }
  }
  return [...lines, line];
}
