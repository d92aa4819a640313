import { openBackend } from '../../../src/backup/backend/backend.ts';
import { hashKv } from '../../../src/backup/backend/hash-kv.ts';
import { checkedDatabase } from '../../../src/backup/backend/snapshot-file.ts';
import { Copier } from '../../../src/backup/copy/copier.ts';
import { copyRetention } from '../../../src/backup/copy/copy-retention.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { ArchiveError } from '../../../src/backup/errors.ts';
import {
  type Archive,
  beginEpoch,
  createArchive,
  type Epoch,
  scanEpochs,
} from '../../../src/backup/log/archive.ts';
import type { LogWriter } from '../../../src/backup/log/log-writer.ts';
import { RestoreError } from '../../../src/backup/restore/restore-error.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { parseTarget } from '../../../src/backup/restore/restore-target.ts';
import { restoreBySplice } from '../../../src/backup/restore/splice-restore.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { pinBackup } from '../../../src/backup/upkeep/pins.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { type AskedRetention, storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { HOUR_MS } from '../../../src/base/duration.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fullAt, packAll } from '../aged-archive.ts';
import { eventsOf } from '../backend/history-model.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { puts } from '../recovery/model-archive.ts';
import { fixedIds, never, sampleWriter } from '../sample-log.ts';
import { type Hurt, whileHurt } from './hurt-objects.ts';

export const PLACES = ['first', 'second'] as const;
export type PerPlace<T> = Readonly<Record<(typeof PLACES)[number], T>>;

/** A revision or a full backup, as `--epoch` and `--to` name it. */
export interface Point {
  readonly epoch: number;
  readonly to: string;
  readonly revision: number;
  readonly atMs: number;
  readonly isFull: boolean;
}

type Place = Archive & { readonly store: MemoryArchiveStore };

/** An archive and its copy, with the writer and the upkeep that a scheduler gives them. */
export class TwoPlaces {
  readonly places: PerPlace<Place>;
  nowMs: number;
  /** The errors that have ended some upkeep. */
  readonly problems: string[] = [];
  readonly #epochs: { readonly epoch: Epoch; readonly log: LogWriter }[] = [];
  #revision = 1;

  private constructor(places: PerPlace<Place>, nowMs: number) {
    this.places = places;
    this.nowMs = nowMs;
  }

  /** @param isBucket whether the first place is like S3, and has packs. The second is of the other kind. */
  static async create(isBucket: boolean, atMs: number): Promise<TwoPlaces> {
    const [one, other] = [!isBucket, isBucket].map((grows) => createMemoryArchiveStore({ grows }));
    if (one === undefined || other === undefined) throw new Error('no stores');
    const identity = { archiveId: 'a1', owner: 'etcd', atMs };
    const first = await createArchive(one, identity, never);
    const second = await openCopy(first, { store: other, keyHint: '' }, never);

    const made = new TwoPlaces(
      { first: { ...first, store: one }, second: { ...second, store: other } },
      atMs,
    );
    await made.beginEpoch(null);
    return made;
  }

  get epoch(): number {
    return this.#epochs.length;
  }

  /** @param from what the cluster is restored from, or `null` for an empty one */
  async beginEpoch(from: Point | null): Promise<void> {
    await this.#epochs.at(-1)?.log.close();
    const end = from && this.#epochs[from.epoch - 1]?.log.position;
    const logEnd = end ? { ...end, lastRevision: String(end.lastRevision) } : null;
    const parent = from && { epoch: from.epoch, forkRevision: String(from.revision), logEnd };

    const archive = this.places.first;
    const birth = { epoch: this.epoch + 1, clusterId: `c${this.epoch}`, parent, atMs: this.nowMs };
    const epoch = await beginEpoch(archive, birth, never);
    const log = await sampleWriter({ archive, epoch }, 1, { segmentBytesMax: 1 });
    if (from === null) await log.writeGap({ reason: 'begin', from: '1', to: '1' });
    this.#epochs.push({ epoch, log });
    this.#revision = from?.revision ?? 1;
  }

  /** Writes a segment for each revision, an hour from now, and returns the last. */
  async write(count: number): Promise<Point> {
    this.nowMs += HOUR_MS;
    for (const record of puts(this.#revision + 1, this.#revision + count, `epoch ${this.epoch}`))
      await this.#current.log.write({ atMs: this.nowMs, leases: [], revisions: eventsOf([record]) });
    this.#revision += count;
    return this.#point(String(this.#revision), false);
  }

  async takeFull(): Promise<Point> {
    this.nowMs += HOUR_MS;
    const place = { archive: this.places.first, epoch: this.#current.epoch };
    return this.#point(await fullAt(place, this.#revision, this.nowMs), true);
  }

  async pin({ to: full, atMs }: Point): Promise<void> {
    await pinBackup(this.places.first, { name: `pin-${atMs}`, full, atMs }, never);
  }

  async copy(policy: AskedRetention): Promise<void> {
    const copier = new Copier({ ...this.#copying(this.places), policy }, never);
    await copier.copyAll().finally(() => copier.close());
  }

  /** Does what follows a full backup: it stores the retention, prunes and packs. */
  async keepUp(asked: PerPlace<AskedRetention>, hurt: PerPlace<Hurt>): Promise<void> {
    const { first, second } = this.places;
    const options = { clock: { ...clock, wallMs: () => this.nowMs }, signal: never };
    await whileHurt(first.store, hurt.first, (one) =>
      whileHurt(second.store, hurt.second, async (other) => {
        const seen = { first: { ...first, store: one }, second: { ...second, store: other } };
        await this.#attempt(
          copyRetention({ ...this.#copying(seen), policy: asked.second }, async () => true, never),
        );

        for (const name of PLACES) {
          const archive = seen[name];
          await this.#attempt(storeRule(archive, asked[name], never));
          await this.#attempt(retain(archive, asked[name], options));
          if (archive.format < 3) continue;
          for (const epoch of (await scanEpochs(archive, never)).sound)
            await this.#attempt(packAll({ archive, epoch }));
        }
      }),
    );
  }

  /** Returns the revision and the hash of the restored database, or why there is none. */
  async restore(name: (typeof PLACES)[number], { epoch, to }: Point): Promise<string> {
    const archive = this.places[name];
    try {
      const plan = await planRestore(archive, parseTarget(to), { epoch, nowMs: this.nowMs, signal: never });
      const { file } = await restoreBySplice({
        archive,
        plan,
        work: createMemoryWorkDirectory(),
        signal: never,
      });
      const backend = await openBackend(await checkedDatabase(file));
      return `restored ${backend.revision}, hash ${(await hashKv(backend)).hash}`;
    } catch (error) {
      if (error instanceof RestoreError || error instanceof ArchiveError) return `refused: ${error.message}`;
      throw error;
    }
  }

  get #current(): { readonly epoch: Epoch; readonly log: LogWriter } {
    const current = this.#epochs.at(-1);
    if (current === undefined) throw new Error('no epoch has begun');
    return current;
  }

  #point(to: string, isFull: boolean): Point {
    return { epoch: this.epoch, to, revision: this.#revision, atMs: this.nowMs, isFull };
  }

  #copying({ first: from, second: to }: PerPlace<Archive>): ConstructorParameters<typeof Copier>[0] {
    return { from, to, clock, ids: fixedIds, onDamage: (problem) => this.problems.push(problem) };
  }

  async #attempt(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!(error instanceof ArchiveError || error instanceof ArchiveStoreError)) throw error;
      this.problems.push(error.message);
    }
  }
}
