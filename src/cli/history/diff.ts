import { bytesText } from '../../base/printable-text.ts';
import { type Change, changeOf, type Entry, pairsOf } from '../../undo/history/entry.ts';
import { findScope, type GivenScope, keysToCompare } from '../../undo/history/history.ts';
import type { PastKeys } from '../../undo/history/keys-at.ts';
import type { HistoryFlags } from './history-flags.ts';
import { pointText } from './history-text.ts';
import {
  bytesField,
  jsonArray,
  momentsOf,
  printAll,
  reading,
  remarkOnEnd,
  remarkOnEpochs,
} from './stream-output.ts';

interface Difference {
  readonly change: Change;
  readonly key: Buffer;
  readonly before: Entry | null;
  readonly after: Entry | null;
}

/** Runs `etcd-mesos backup diff`. */
export async function printDiff(
  given: GivenScope,
  moments: readonly [string, string],
  flags: HistoryFlags,
): Promise<void> {
  await reading(flags, { moments: momentsOf(moments, flags) }, async (history) => {
    for (const moment of moments) await remarkOnEpochs(history, [moment], flags);

    const from = await history.plan(moments[0], flags.epoch);
    const to = await history.plan(moments[1], flags.epoch);
    const scope = await findScope(given, history, { ...from, needsPrefixes: false });
    const found = differences(...(await keysToCompare(history, from, to, scope.selection)));
    const heading = `from  ${pointText(from)}\nto    ${pointText(to)}\n`;
    await printAll(flags.json === true ? jsonArray(jsonOf(found, flags)) : linesOf(heading, found, flags));

    // The revisions of a follower's next epoch may begin again at 1.
    const laterEpochs = to.ancestry.epoch.document.epoch - from.ancestry.epoch.document.epoch;
    const isBackwards = laterEpochs === 0 ? from.revision > to.revision : laterEpochs < 0;
    await remarkOnEnd(history, isBackwards ? from : to);
  });
}

async function* differences(before: PastKeys, after: PastKeys): AsyncGenerator<Difference> {
  for await (const pair of pairsOf(before, after)) {
    const change = changeOf(pair);
    if (change !== null) yield { ...pair, change };
  }
}

async function* jsonOf(found: AsyncIterable<Difference>, { values }: HistoryFlags): AsyncGenerator<object> {
  const shownValue = (name: string, entry: Entry | null): object =>
    values === true && entry !== null ? bytesField(name, entry.value) : {};
  for await (const { change, key, before, after } of found)
    yield {
      kind: change,
      ...bytesField('key', key),
      ...shownValue('before', before),
      ...shownValue('after', after),
    };
}

async function* linesOf(
  heading: string,
  found: AsyncIterable<Difference>,
  { values }: HistoryFlags,
): AsyncGenerator<string> {
  const counts = { created: 0, changed: 0, deleted: 0 };
  const shownValue = (sign: string, entry: Entry | null): string =>
    values === true && entry !== null ? `       ${sign} ${bytesText(entry.value)}\n` : '';
  yield heading;
  for await (const { change, key, before, after } of found) {
    counts[change] += 1;
    yield `${change}  ${bytesText(key)}\n${shownValue('-', before)}${shownValue('+', after)}`;
  }
  yield `${counts.created} created, ${counts.changed} changed, ${counts.deleted} deleted\n`;
}
