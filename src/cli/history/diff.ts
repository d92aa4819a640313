import { planPeriodStart } from '../../undo/history/archive-start.ts';
import { changeOf, pairsOf } from '../../undo/history/entry.ts';
import { findScope, type GivenScope, keysToCompare } from '../../undo/history/history.ts';
import type { PastKeys } from '../../undo/history/keys-at.ts';
import { readDecryption } from './decryption-flag.ts';
import { type Difference, diffJson, diffLines } from './diff-text.ts';
import type { DiffFlags } from './history-flags.ts';
import { pointText } from './history-text.ts';
import {
  jsonArray,
  momentsOf,
  printAll,
  reading,
  remark,
  remarkOnEnd,
  remarkOnEpochs,
} from './stream-output.ts';
import { remarkOnUnknownName } from './unknown-name.ts';

/** Runs `etcd-mesos backup diff`. */
export async function printDiff(
  given: GivenScope,
  moments: readonly [string, string],
  flags: DiffFlags,
): Promise<void> {
  const decryption = await readDecryption(flags);
  const showsRoutine = flags.all === true || given.kind === 'key' || given.kind === 'object';

  await reading(flags, { moments: momentsOf(moments, flags) }, async (history) => {
    for (const moment of moments) await remarkOnEpochs(history, [moment], flags);

    const from = await planPeriodStart({ moment: moments[0], epoch: flags.epoch }, { history, remark });
    const to = await history.plan(moments[1], flags.epoch);
    const scope = await findScope(given, history, { ...from, needsPrefixes: false });
    const [before, after] = await keysToCompare(history, from, to, scope.selection);
    const found = differences(before, after);
    const heading = `from  ${pointText(from)}\nto    ${pointText(to)}\n`;
    const view = {
      showsValues: flags.values === true,
      showsRoutine,
      etcdPrefixes: scope.etcdPrefixes,
      decryption,
    };
    await printAll(flags.json === true ? jsonArray(diffJson(found, view)) : diffLines(heading, found, view));

    // The revisions of a follower's next epoch may begin again at 1.
    const laterEpochs = to.ancestry.epoch.document.epoch - from.ancestry.epoch.document.epoch;
    const isBackwards = laterEpochs === 0 ? from.revision > to.revision : laterEpochs < 0;
    const [earlier, later] = isBackwards ? [to, from] : [from, to];

    if (laterEpochs === 0 && before.count + after.count === 0) {
      const period = { ancestry: later.ancestry, after: earlier.revision, last: later.revision };
      await remarkOnUnknownName(period, scope.scope, { withFiles: (use) => use(history) });
    }
    await remarkOnEnd(history, later);
  });
}

async function* differences(before: PastKeys, after: PastKeys): AsyncGenerator<Difference> {
  for await (const pair of pairsOf(before, after)) {
    const change = changeOf(pair);
    if (change !== null) yield { ...pair, change };
  }
}
