import { laterOf } from '../backup/backend/revision-key.ts';
import { shortestMs } from '../backup/format/write-time.ts';
import { type Ancestry, assertEndIsRead, findAncestry, withHoles } from '../backup/restore/ancestry.ts';
import { describeEarlierEpoch } from '../backup/restore/earlier-epochs.ts';
import { whenText } from '../backup/restore/restore-target.ts';
import { OperatorError } from '../base/errors.ts';
import { command, sentences } from '../base/message.ts';
import { awaitRevision } from './archive-guard.ts';
import { CASCADE_MS } from './causes/marks.ts';
import { historyOf, type Moment, RECENT_REVISIONS } from './history/changes.ts';
import { type FoundScope, findScope } from './history/history.ts';
import { findStartOfEnd } from './history/logged-revisions.ts';
import { namespaceKeyOf } from './kubernetes/keys.ts';
import { isMarked } from './kubernetes/objects.ts';
import { storedObjectOf } from './kubernetes/stored-objects.ts';
import { isContainer } from './kubernetes/types.ts';
import type { UndoPorts } from './ports.ts';
import { readKeyAt } from './reading/recent-values.ts';
import { gapProblem } from './reading/traced-keys.ts';
import type { UndoRequest } from './request.ts';
import { createGuard } from './select.ts';
import { protectSelectedVolumes } from './stop-deletion.ts';
import { type LatestDeletion, LatestFinder } from './summary/latest.ts';

/* The log can only be read forwards. So ever longer ends of it are read, until one has a whole deletion. */

const GROWTH = 4n;

interface Search extends FoundScope {
  readonly ancestry: Ancestry;
  readonly ports: UndoPorts;
  /** The cluster has the archive's revisions up to this one. */
  readonly shared: bigint;
}

/** Finds the latest deletion of the selected keys. Rejects if the archive has none. */
export async function findLatestDeletion(
  request: Pick<UndoRequest, 'scope' | 'epoch'>,
  ports: UndoPorts,
): Promise<LatestDeletion> {
  const search = await prepareSearch(request, ports);
  const { ancestry, scope } = search;
  const begin = laterOf(ancestry.runs[0]?.after ?? ancestry.head, 1n);
  const isOneKey = scope.kind === 'key' || (scope.kind === 'object' && scope.names.length === 1);

  for (let length = GROWTH * RECENT_REVISIONS; ; length *= GROWTH) {
    const after = laterOf(findStartOfEnd(ancestry, length), begin);
    const finder = await readEnd(after, search);
    const latest = finder.finish(isOneKey);

    if (latest !== null && (after === begin || (await isWhole(latest, finder.first, search)))) {
      if (finder.gap !== null && finder.gap.to > latest.before)
        ports.remark(`There may be a later deletion: ${gapProblem(finder.gap)}.`);
      return latest;
    }
    if (after === begin) throw await noDeletion(finder, search);
    if (latest === null)
      ports.remark(`No deletion of these keys${sinceText(finder.first)}. Reading further back.`);
  }
}

async function prepareSearch(
  { scope, epoch }: Pick<UndoRequest, 'scope' | 'epoch'>,
  ports: UndoPorts,
): Promise<Search> {
  const { history, client, protect } = ports;
  const { archive, signal } = history;
  const guard = await createGuard(ports);
  const known = await client.revision(signal);

  const early = await findAncestry(archive, epoch ?? null, signal);
  const found = await findScope(scope, history, {
    ancestry: early,
    revision: early.head,
    needsPrefixes: true,
  });
  // The volumes cannot wait for the search.
  await protectSelectedVolumes(found.selection, {
    client,
    etcdPrefixes: found.etcdPrefixes,
    protect,
    signal,
  });

  // An archive that lags would show an earlier deletion as the latest.
  if (epoch === undefined) await awaitRevision(known, guard);
  const ancestry = await findAncestry(archive, epoch ?? null, signal);
  assertEndIsRead(archive, ancestry);

  return { ...found, ancestry, ports, shared: guard.isOwnArchive && epoch === undefined ? known : 0n };
}

async function readEnd(after: bigint, search: Search): Promise<LatestFinder> {
  const { scope, selection, etcdPrefixes } = search;
  const { history } = search.ports;
  const span = { after, last: search.ancestry.head };
  const ancestry = await withHoles(history.archive, search.ancestry, span, history.signal);

  const finder = new LatestFinder(etcdPrefixes, scope.kind === 'key' || scope.kind === 'object');
  for await (const item of historyOf({ ...span, ancestry }, selection, history)) finder.add(item);
  return finder;
}

/** Whether the deletion began within what was read. A finalizer can hold a marked object for any time. */
async function isWhole(latest: LatestDeletion, first: Moment | null, search: Search): Promise<boolean> {
  const { before, began, roots } = latest;
  const { scope, etcdPrefixes, ancestry, ports, shared } = search;
  if (first === null || before - first.revision < RECENT_REVISIONS) return false;
  if (shortestMs(first, began) <= CASCADE_MS) return false;

  const root = roots.find(isContainer) ?? roots[0];
  const keys = new Set([root?.key ?? []].flat());
  if (scope.kind === 'namespace') keys.add(String(namespaceKeyOf(scope.etcdPrefix, scope.text)));

  const client = before <= shared ? ports.client : null;
  const sources = { history: ports.history, epoch: ancestry.epoch.document.epoch, client };
  for (const key of keys) {
    const object = storedObjectOf((await readKeyAt(Buffer.from(key), before, sources)) ?? null, etcdPrefixes);
    if (object !== null && isMarked(object)) return false;
  }
  return true;
}

function sinceText(first: Moment | null): string {
  return first === null ? '' : ` since revision ${first.revision} ${whenText('at', first)}`;
}

async function noDeletion(
  { first, gap }: LatestFinder,
  { scope, ancestry, ports }: Search,
): Promise<OperatorError> {
  const { archive, signal } = ports.history;
  const routine = scope.kind === 'key' || scope.kind === 'object' ? '' : ', apart from routine ones';
  const doubt = gap === null ? '' : `, but ${gapProblem(gap)}`;
  const earlier = (await describeEarlierEpoch(archive, ancestry, signal)) ?? '';

  return new OperatorError(
    `the archive shows no deletion of these keys${sinceText(first)}${routine}${doubt}`,
    {
      hint: sentences`Nothing was changed. To check the name, see ${command('backup log --summary')}. To go back to a moment, add --to, and for an edit also --overwrite.${earlier && ` ${earlier}`}`,
      exitCode: 1,
    },
  );
}
