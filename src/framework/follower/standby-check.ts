import { readRaftPosition } from '../../backup/follow/raft-position.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { option, sentences } from '../../base/message.ts';
import { findNewestEpoch } from './followed-archive.ts';
import { FollowError, type FollowerContext } from './follower-ports.ts';

/** The writer stores its position about as often as its sign of life, and either may be late. */
const SIGNS_BEHIND_MAX = 4;

/** Finds out whether a follower can leave its cluster to the writer (rule F4). */
export class StandbyCheck {
  readonly #context: FollowerContext;
  /** The revision of this follower's members at each of the last signs of life. */
  #revisions: readonly bigint[] = [];

  constructor(context: FollowerContext) {
    this.#context = context;
  }

  /** Called at each of the writer's signs of life. Rejects with a {@link FollowError} if it cannot. */
  async run(archive: Archive, signal: AbortSignal): Promise<void> {
    const { place, capabilities } = archive.store;
    const theirs = (await findNewestEpoch(archive, signal))?.epoch.document.clusterId;
    const ours = this.#context.cluster.present?.clusterId ?? theirs;

    if (ours !== theirs) {
      const message = `another follower archives cluster ${theirs} to ${place}, but these endpoints belong to cluster ${ours}`;
      throw new FollowError('follows-other-cluster', message, {
        hint: sentences`Use a separate ${option('--archive')} for each cluster.`,
      });
    }
    if (!capabilities.isConditional) {
      const message = `another follower writes to ${place}, and that store has no conditional writes`;
      throw new FollowError('second-follower', message, {
        hint: sentences`Give each follower its own ${option('--archive')}.`,
      });
    }
    await this.#assertWriterKeepsUp(archive, signal);
  }

  /** A member that has lost its data may start a cluster of its own with the same ID, and be the writer's only one. */
  async #assertWriterKeepsUp(archive: Archive, signal: AbortSignal): Promise<void> {
    this.#revisions = [...this.#revisions, this.#context.cluster.revision].slice(-SIGNS_BEHIND_MAX);
    if (this.#revisions.length < SIGNS_BEHIND_MAX) return;

    const stored = await readRaftPosition(archive, signal);
    if (stored === null || this.#revisions.some((ours) => ours <= BigInt(stored.position.revision))) return;

    const message = `these endpoints are not archived, because the follower that writes to ${archive.store.place} sees an etcd with a lower revision`;
    throw new FollowError('follows-other-cluster', message, {
      hint: 'One member may have been emptied or restored alone. Stop the follower whose member has the wrong data.',
    });
  }
}
