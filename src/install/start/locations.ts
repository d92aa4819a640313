import { ARCHIVE_KEY } from '../../backup/format/object-keys.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { missingMountOf } from '../../runtime/machine/mounts.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import type { Waiter } from './waiting.ts';

/* The folders in which a service of systemd writes: its backup locations, and its state. */

export interface Folder {
  readonly path: string;
  readonly content: 'absent' | 'empty' | 'archive' | 'other' | { readonly unreadable: string };
  readonly uid: number | null;
  /** The mount point that fstab names for it, if that is not mounted. */
  readonly missingMount: string | null;
}

const LOOK_MS_MAX = 15_000;

/** Other processes do the looking, so that a mount that hangs cannot keep this one from going on (rule H5). */
export async function observeFolder(path: string, waiter: Waiter): Promise<Folder> {
  const ask = (...words: readonly string[]) =>
    attempt(['env', 'LC_ALL=C', ...words], { timeoutMs: LOOK_MS_MAX });
  const answers = Promise.all([
    ask('realpath', '-m', path),
    ask('find', '-H', path, '-maxdepth', '1', '-printf', '%U/%P\\0'),
  ]);
  const [real, listed] = await waiter.wait(`for the file system of ${path}`, answers);
  const [own, ...entries] = listed.stdout.split('\0').slice(0, -1);
  const names = entries.map((entry) => entry.replace(/^\d+\//, '')).filter((name) => name !== 'lost+found');
  return {
    path,
    content: contentOf(own !== undefined, names, listed.failure),
    uid: own === undefined ? null : Number.parseInt(own, 10),
    missingMount: await missingMountOf(real.stdout.trimEnd() || path),
  };
}

function contentOf(exists: boolean, names: readonly string[], failure: string | null): Folder['content'] {
  if (names.length > 0) return names.includes(ARCHIVE_KEY) ? 'archive' : 'other';
  if (failure === null) return 'empty';
  return !exists && failure.endsWith('No such file or directory') ? 'absent' : { unreadable: failure };
}

export interface Claim {
  readonly user: string;
  /** `null` if it will be chosen when the user is created. */
  readonly uid: number | null;
  /** Whether this host's cluster has written there, and is not being restored. */
  readonly expectsData: boolean;
  /** Whether the operator has said that the scheduler of an existing archive is lost. */
  readonly mayTakeArchive: boolean;
  /** The user of an adopted scheduler that has written there, and whose place the service takes. */
  readonly formerUid?: number | null | undefined;
}

export type FolderPlan =
  | { readonly action: 'keep' }
  /** Before an archive is taken, it is watched (rule H8). */
  | { readonly action: 'give' | 'take'; readonly words: readonly string[] }
  | { readonly action: 'miss' | 'leave'; readonly note: string };

/** A bare mount point must stay root's, because only that keeps the scheduler from filling it. */
export function planFolder({ path, content, uid, missingMount }: Folder, claim: Claim): FolderPlan {
  const create = ['install', '-d', '-m', '700', '-o', claim.user, path];
  const chown = ['chown', '-RH', claim.user, path];
  const miss = (why: string): FolderPlan => ({
    action: 'miss',
    note: `${path} is left alone, because ${why}`,
  });
  if (missingMount !== null)
    return miss(`/etc/fstab names ${missingMount}, which is not mounted. Mount it, and repeat your command.`);

  if (claim.expectsData && (content === 'absent' || content === 'empty'))
    return miss(
      `this host has used it, and now it is ${content}. Is it not mounted? ` +
        `A lost archive needs archive-given-up in options.json. If its disk is new, run: ${lineOf(create)}`,
    );
  if (uid !== null && uid === claim.uid) return { action: 'keep' };
  if (typeof content === 'object') return miss(`it cannot be read: ${content.unreadable}`);
  if (content === 'absent') return { action: 'give', words: create };
  // Root needs to own nothing.
  if (claim.uid === 0) return { action: 'keep' };
  if (content === 'empty' || uid === claim.formerUid) return { action: 'give', words: chown };
  if (content === 'archive' && claim.mayTakeArchive) return { action: 'take', words: chown };
  return {
    action: 'leave',
    note: `${path} is not empty, and stays another user’s. The user ${claim.user} must be able to write there.`,
  };
}
