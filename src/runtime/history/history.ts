import { rm } from 'node:fs/promises';
import { changedKeysIn } from '../../backup/history/changed-keys.ts';
import { etcdPrefixesAt, type Reading } from '../../backup/history/changes.ts';
import { keysAt, type PastKeys } from '../../backup/history/keys-at.ts';
import { ETCD_PREFIX_DEFAULT } from '../../backup/history/kubernetes-keys.ts';
import { type Scope, type Selection, selectionOf } from '../../backup/history/selection.ts';
import { type Ancestry, withHoles } from '../../backup/restore/ancestry.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestoreProgress } from '../../backup/restore/restore-options.ts';
import { planRestore, type RestorePlan } from '../../backup/restore/restore-plan.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import type { WorkDirectory } from '../../backup/restore/work-directory.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { createSystemClock } from '../machine/clock.ts';
import { limitDeadBuffers } from '../machine/dead-buffers.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';
import { interruptible } from '../restore/interruptible.ts';

export { type HistoryItem, historyOf, type Period, periodOf } from '../../backup/history/changes.ts';
export { type Change, changeOf, type Entry, pairsOf } from '../../backup/history/entry.ts';
export type { PastKeys } from '../../backup/history/keys-at.ts';
export {
  createSummary,
  type Deletion,
  type Group,
  type Interval,
  prefixOf,
} from '../../backup/history/summary.ts';
export { timeOfRevision } from '../../backup/restore/ancestry.ts';
export type { RestorePlan } from '../../backup/restore/restore-plan.ts';
export { encodeFields } from '../../etcd/protobuf.ts';

/** The keys that a command line selects. */
export interface GivenScope {
  readonly kind: Scope['kind'];
  readonly text: Scope['text'];
  /** If absent, the prefix is looked for in the archive. */
  readonly etcdPrefix: string | undefined;
}

export interface FoundScope {
  readonly scope: Scope;
  readonly selection: Selection;
  readonly etcdPrefixes: readonly string[];
}

/** An open archive, for one command. */
export interface History extends Reading {
  readonly work: WorkDirectory;
  /** Rejects with a `RestoreError` if the archive does not cover the moment. */
  plan(moment: string, epoch: number | undefined): Promise<RestorePlan>;
  /** The keys can be read until the command ends. */
  keysAt(plan: RestorePlan, selection: Selection): Promise<PastKeys>;
}

export async function openReading(place: ArchiveLocation, signal: AbortSignal): Promise<Reading> {
  return { archive: await openArchiveToRead(place, signal), onBatch: limitDeadBuffers(), signal };
}

export async function withHistory<T>(
  place: ArchiveLocation & { readonly workDir?: string },
  onProgress: (progress: RestoreProgress) => void,
  use: (history: History) => Promise<T>,
): Promise<T> {
  return await interruptible(async (signal) => {
    const reading = await openReading(place, signal);
    return await withWorkDirectory(place.workDir ?? null, async (directory) => {
      // The files hold decrypted data. Without a name, they vanish even if the command is killed.
      const newFile: WorkDirectory['newFile'] = async (purpose) => {
        const file = await directory.newFile(purpose);
        await rm(file.path);
        return file;
      };
      const work = { ...directory, newFile };
      const opened: PastKeys[] = [];
      try {
        return await use({
          ...reading,
          work,
          plan: async (moment, epoch) =>
            await planRestore(reading.archive, parseTarget(moment), {
              epoch,
              nowMs: createSystemClock().wallMs(),
              signal,
            }),
          keysAt: async (plan, selection) => {
            const keys = await keysAt(selection, { ...reading, plan, work, onProgress });
            opened.push(keys);
            return keys;
          },
        });
      } finally {
        for (const keys of opened) await keys.close();
      }
    });
  });
}

/**
 * Finds out where Kubernetes kept its objects at `revision`, if that matters.
 * @param options.needsPrefixes whether it matters even if the scope is not a namespace
 */
export async function findScope(
  given: GivenScope,
  reading: Reading,
  options: { readonly ancestry: Ancestry; readonly revision: bigint; readonly needsPrefixes: boolean },
): Promise<FoundScope> {
  const { kind, text } = given;
  const isKnown = given.etcdPrefix !== undefined || (kind !== 'namespace' && !options.needsPrefixes);
  const found = isKnown ? [] : await etcdPrefixesAt(options.ancestry, options.revision, reading);
  const [etcdPrefix = given.etcdPrefix ?? ETCD_PREFIX_DEFAULT, ...others] = found;
  if (kind === 'namespace' && others.length > 0) {
    throw new RestoreError('bad-target', `several Kubernetes clusters use this etcd: ${found.join(', ')}`, {
      hint: 'Select one with --etcd-prefix.',
    });
  }
  const scope: Scope = kind === 'namespace' ? { kind, text: String(text), etcdPrefix } : { kind, text };
  return { scope, selection: selectionOf(scope), etcdPrefixes: [etcdPrefix, ...others] };
}

/** Narrows a selection to the keys that can differ between two points, if the log leads from one to the other. */
export async function mayDiffer(
  history: Reading,
  from: RestorePlan,
  to: RestorePlan,
  selection: Selection,
): Promise<Selection> {
  const span = { after: from.revision, last: to.revision };
  if (from.ancestry.epoch.document.epoch !== to.ancestry.epoch.document.epoch || span.after > span.last)
    return selection;
  const ancestry = await withHoles(history.archive, to.ancestry, span, history.signal);
  if (!ancestry.runs.some(({ after, last }) => after <= span.after && span.last <= last)) return selection;
  const changed = await changedKeysIn(span, ancestry, selection, history);
  return { ...selection, has: (key) => changed(key) !== null };
}
