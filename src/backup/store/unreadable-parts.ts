import { hasCode } from '../../base/errors.ts';
import { remember } from '../../base/newest-entries.ts';
import { ArchiveError } from '../errors.ts';
import { ARCHIVE_KEY, EPOCHS_PREFIX } from '../format/object-keys.ts';
import { type ArchiveStore, ArchiveStoreError } from './store-port.ts';

/*
 * One unreadable object or folder hides nothing else, and is never taken for absent (rule E7). Whoever only reads goes
 * round it as round a damaged one, and names it. Whoever continues a log or deletes uses the plain store.
 */

const UNREADABLE_HINT = 'Check the owner and the permissions of that part of the archive.';

class UnreadPartError extends ArchiveError {}

/** Returns the damage that a failed read amounts to. Rethrows the error if it may concern the whole place. */
export async function damageOf(
  store: ArchiveStore,
  error: unknown,
  signal: AbortSignal,
): Promise<ArchiveError> {
  if (!(error instanceof ArchiveStoreError)) throw error;
  const mayBePart = error.code === 'denied' || hasCode(error.cause, 'EIO', 'EISDIR', 'ELOOP');
  // Credentials that have expired must not make a recovery settle for less.
  if (!mayBePart || (await store.head(ARCHIVE_KEY, signal).catch(() => null)) === null) throw error;
  return new UnreadPartError('corrupt', error.message, { hint: UNREADABLE_HINT });
}

/** Whether the damage is only that the part cannot be read. */
export const isUnread = (error: ArchiveError): boolean => error instanceof UnreadPartError;

/** Returns a view for one piece of work, in which unreadable parts are damaged and unlisted. `unread` has them. */
export function passingOver(store: ArchiveStore): ArchiveStore {
  if (store.unread !== undefined) return store;
  const unread = new Map<string, string>();
  const noted = async (key: string, error: unknown, signal: AbortSignal): Promise<ArchiveError> => {
    if (key !== ARCHIVE_KEY && !key.startsWith(EPOCHS_PREFIX)) throw error;
    const damage = await damageOf(store, error, signal);
    if (whyUnread(view, key) === undefined) remember(unread, key, damage.message);
    return damage;
  };
  const assertRead = (key: string): void => {
    const why = whyUnread(view, key);
    if (why !== undefined) throw new ArchiveStoreError('denied', why);
  };
  const view: ArchiveStore = {
    ...store,
    unread,
    async *read(key, options) {
      try {
        yield* store.read(key, options);
      } catch (error) {
        throw await noted(key, error, options.signal);
      }
    },
    head: (key, signal) =>
      store
        .head(key, signal)
        .catch(async (error: unknown) => Promise.reject(await noted(key, error, signal))),
    async *list(prefix, options) {
      if (!prefix.startsWith(EPOCHS_PREFIX)) return yield* store.list(prefix, options);
      for await (const object of store.list(prefix, { ...options, marksUnreadable: true })) {
        if (object.unreadable !== undefined) await noted(object.key, object.unreadable, options.signal);
        if (object.unreadable === undefined || options.marksUnreadable === true) yield object;
      }
    },
    put: async (key, content, options) => {
      assertRead(key);
      return await store.put(key, content, options);
    },
  };
  return view;
}

export const forReading = <A extends { readonly store: ArchiveStore }>(archive: A): A => ({
  ...archive,
  store: passingOver(archive.store),
});

/** Says why a view has passed over this object, or over its folder. */
export function whyUnread({ unread }: ArchiveStore, key: string): string | undefined {
  for (const [part, why] of unread ?? [])
    if (key === part || (part.endsWith('/') && key.startsWith(part))) return why;
  return undefined;
}

/** Returns what a view has passed over, unless one of the `known` problems names it. */
export function otherUnread(
  { unread = new Map() }: ArchiveStore,
  known: readonly { readonly problem: string }[],
): readonly { readonly object: string; readonly problem: string }[] {
  return [...unread]
    .filter(([object]) => known.every(({ problem }) => !problem.includes(object)))
    .map(([object, problem]) => ({ object, problem }));
}
