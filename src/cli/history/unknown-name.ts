import { wasAbsent } from '../../undo/history/absent-keys.ts';
import type { Period } from '../../undo/history/changes.ts';
import { type Scope, selectionOf } from '../../undo/history/selection.ts';
import { type EditMeans, withOptionalFiles } from '../../undo/summary/read-edits.ts';
import { remark } from './stream-output.ts';

/** An empty answer for a misspelt name would pass for proof that nothing has changed. This reads a full backup. */
export async function remarkOnUnknownName(
  period: Period,
  scope: Scope,
  means: Pick<EditMeans, 'withFiles'>,
): Promise<void> {
  if (scope.kind === 'prefix') return;

  // A namespace may well lack one kind.
  const selection = selectionOf(scope.kind === 'namespace' ? { ...scope, objectKind: undefined } : scope);
  const isAbsent = await withOptionalFiles(means, (history) => wasAbsent(period, selection, history));
  if (isAbsent === true) remark(`The archive has no such ${scope.kind} in this period. Check the name.`);
}
