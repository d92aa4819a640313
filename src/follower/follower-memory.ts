import { CatalogueVersions } from '../archiving/catalogue-versions.ts';
import type { Archive } from '../backup/log/archive.ts';
import { describeError } from '../base/errors.ts';
import { knownArchiveOf } from './followed-archive.ts';
import type { FollowedEpoch, FollowerOptions, FollowerState, Term } from './follower-ports.ts';

type Identified = Pick<Archive, 'id'>;

/** What a follower remembers of its archive, also over a restart. */
export class FollowerMemory {
  readonly versions = new CatalogueVersions({
    load: () => Promise.resolve(this.#state.catalogues ?? []),
    save: (catalogues) => this.#remember({ catalogues }),
  });
  readonly #options: FollowerOptions;
  #state: FollowerState;

  constructor(options: FollowerOptions) {
    this.#options = options;
    this.#state = options.state;
  }

  get knownArchive(): FollowerState['archive'] {
    return knownArchiveOf(this.#state.archive, this.#options.access);
  }

  /** The last epoch of this archive whose history the follower's etcd was seen to have. */
  followedEpoch({ id }: Identified): number | null {
    const { followed } = this.#state;
    return followed?.archiveId === id ? followed.epoch : null;
  }

  /** The epoch that this follower goes on with while the first location is away, or `null`. */
  get ownEpoch(): FollowedEpoch | null {
    const { knownArchive } = this;
    const { followed = null } = this.#state;
    return knownArchive !== null && followed?.archiveId === knownArchive.id && !this.isForeign(knownArchive)
      ? followed
      : null;
  }

  get term(): FollowerState['term'] {
    return this.#state.term;
  }

  isForeign({ id }: Identified): boolean {
    return this.#state.foreignArchiveId === id;
  }

  /** Whether this follower has had to do with the archive before, in any location (rule F7). */
  knows({ id }: Identified): boolean {
    return this.#state.archive?.id === id || this.#state.followed?.archiveId === id;
  }

  isOwn(archive: Identified): boolean {
    return this.knows(archive) && !this.isForeign(archive);
  }

  get isCopyCompared(): boolean {
    return this.#state.copyUncheckedSince === undefined;
  }

  /** Must wait until the archive is known not to be that of a cluster with another ID. */
  async noteOwn({ id }: Identified): Promise<void> {
    if (id === this.knownArchive?.id) return;

    const state = { ...this.#state, archive: { id, place: this.#options.access.location } };
    await this.#options.saveState(state);
    this.#state = state;
  }

  /** The second location may have the backups of a host that was rebuilt. */
  async noteFirstEpoch(archive: Identified): Promise<void> {
    await this.noteOwn(archive);
    if (this.#options.access.copy !== undefined) await this.#remember({ copyUncheckedSince: 'creation' });
  }

  async noteWriting(archive: Identified, epoch: number, term: Term): Promise<void> {
    await this.noteFollowed(archive, epoch);
    await this.#remember({ term });
    if (this.#options.access.copy !== undefined && this.isCopyCompared)
      await this.#remember({ copyUncheckedSince: 'claim' });
  }

  async noteTermEnded(): Promise<void> {
    if (this.term !== null) await this.#remember({ term: null });
  }

  async noteCopyCompared(): Promise<void> {
    if (!this.isCopyCompared) await this.#remember({ copyUncheckedSince: undefined });
  }

  async noteFollowed(archive: Identified, epoch: number): Promise<void> {
    if (this.followedEpoch(archive) === epoch && !this.isForeign(archive)) return;

    const foreignArchiveId = this.isForeign(archive) ? undefined : this.#state.foreignArchiveId;
    await this.#remember({ followed: { archiveId: archive.id, epoch }, term: null, foreignArchiveId });
  }

  async noteForeign(archive: Identified): Promise<void> {
    if (!this.isForeign(archive)) await this.#remember({ foreignArchiveId: archive.id });
  }

  /** A full disk must not stop the backups, so this process goes on with what it could not save. */
  async #remember(change: Partial<FollowerState>): Promise<void> {
    const { saveState, log } = this.#options;
    this.#state = { ...this.#state, ...change };

    try {
      await saveState(this.#state);
    } catch (error) {
      log.error('cannot save the follower’s state', { problem: describeError(error) });
    }
  }
}
