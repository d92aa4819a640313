import { tombstoneOf } from '../../src/backup/backend/key-value.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import type { UndoClient } from '../../src/etcd/undo-port.ts';
import type { Entry } from '../../src/undo/history/entry.ts';
import type { History } from '../../src/undo/history/history.ts';
import type { UndoPorts, UndoReport } from '../../src/undo/ports.ts';
import type { UndoRequest } from '../../src/undo/request.ts';
import { runUndo } from '../../src/undo/undo.ts';
import type { ModelRecord } from '../backup/backend/history-model.ts';
import { ModelArchive, snapshotOf } from '../backup/recovery/model-archive.ts';
import { historyIn } from './history/model-history.ts';

/** The new values of keys. `null` deletes a key. */
export type Changes = Readonly<Record<string, string | Buffer | null>>;

/** A store in memory with a real archive. Each revision is archived at the time that equals its number, plus the waits. */
export class MemoryCluster {
  readonly entries = new Map<string, Entry>();
  /** What undos have done: each transaction, such as `+/a -/b`, each pause, and each notice for the audit log. */
  readonly story: string[] = [];
  revision = 1n;
  /** At first, that of the archive's only epoch. */
  clusterId = 'abc';
  isArchiving = true;
  /** Called whenever an undo waits. */
  onPause: () => unknown = () => undefined;
  #model: ModelArchive;
  readonly #unarchived: ModelRecord[] = [];
  #archiving: Promise<unknown> = Promise.resolve();
  #elapsedMs = 0;
  /** The keys after each revision, and how long the test had waited by then. */
  readonly #past = new Map<
    bigint,
    { readonly entries: ReadonlyMap<string, Entry>; readonly waitedMs: number }
  >();
  #waitedMs = 0;

  private constructor(model: ModelArchive) {
    this.#model = model;
    model.timeOf = (revision) => Number(revision) + (this.#past.get(revision)?.waitedMs ?? 0);
  }

  /** The keys are written one by one, in their order. */
  static async with(keys: Changes): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(await ModelArchive.create());
    cluster.change({ '/first': '' });
    await cluster.#model.full(await snapshotOf(cluster.#unarchived));
    for (const [key, value] of Object.entries(keys)) cluster.change({ [key]: value });
    await cluster.archive();
    return cluster;
  }

  /** Makes one revision, and returns the one before it. */
  change(changes: Changes): string {
    this.revision += 1n;
    const { revision } = this;
    for (const [subRevision, [key, given]] of Object.entries(changes).entries()) {
      const { createRevision = revision, version = 0n } = this.entries.get(key) ?? {};
      const value = Buffer.from(given ?? '');
      const numbers = { createRevision, modRevision: revision, version: version + 1n, lease: 0n };
      if (given === null) this.entries.delete(key);
      else this.entries.set(key, { key: Buffer.from(key), value, ...numbers });
      const fields = [key, createRevision, revision, version + 1n, value].map(
        (field, at) => [at + 1, field] as const,
      );
      const record = given === null ? tombstoneOf(Buffer.from(key)) : encodeFields(fields);
      this.#unarchived.push({ revision, subRevision, key, isDelete: given === null, record });
    }
    this.#past.set(revision, { entries: new Map(this.entries), waitedMs: this.#waitedMs });
    return String(revision - 1n);
  }

  wait(seconds: number): void {
    this.#waitedMs += seconds * 1000;
  }

  /** Deletes the keys that contain one of the texts, and returns the revision before. */
  delete(...texts: readonly string[]): string {
    const keys = [...this.entries.keys()].filter((key) => texts.some((text) => key.includes(text)));
    return this.change(Object.fromEntries(keys.map((key) => [key, null])));
  }

  valueAt(key: string): string | undefined {
    return this.entries.get(key)?.value.toString();
  }

  async undo(
    prefix: string,
    request: Partial<UndoRequest> & Pick<UndoRequest, 'to'>,
    ports: Partial<UndoPorts> = {},
  ): Promise<UndoReport> {
    await this.archive();
    const scope = { kind: 'prefix', text: prefix, etcdPrefix: undefined } as const;
    const defaults = { until: undefined, epoch: undefined, overwrite: false, prune: false, expired: false };
    const report = await runUndo(
      {
        scope,
        cascade: false,
        beforeDeletion: false,
        isDryRun: false,
        listsAll: false,
        encryptionKeys: [],
        ...defaults,
        ...request,
      },
      this.ports(ports),
    );
    if (report === null) throw new Error('the stop was declined');
    return report;
  }

  ports(ports: Partial<UndoPorts>): UndoPorts {
    const ignore = (): void => undefined;
    const sleep = async (durationMs: number): Promise<void> => {
      this.#elapsedMs += durationMs;
      this.story.push(`${durationMs / 1000} s`);
      await this.onPause();
      await this.archive();
    };

    return {
      history: this.history,
      client: this.client,
      preview: ignore,
      remark: ignore,
      onProgress: ignore,
      clock: { wallMs: () => 1e6, monotonicMs: () => this.#elapsedMs, sleep },
      target: { kind: 'scheduled' },
      view: async () => this.view,
      audit: async ({ stage }) => void this.story.push(stage),
      protect: ignore,
      previewStop: ignore,
      confirmStop: async () => true,
      onStopped: ignore,
      confirm: async () => true,
      ...ports,
    };
  }

  get view(): Awaited<ReturnType<UndoPorts['view']>> {
    return {
      archive: {
        id: this.#model.archive.id,
        state: this.isArchiving ? 'following' : 'away',
        archivedRevision: '0',
      },
      members: [{ dbSizeBytes: 0, dbSizeInUseBytes: 0, quotaBytes: 2 ** 30 }],
    };
  }

  get history(): History {
    return historyIn(this.#model);
  }

  get client(): UndoClient {
    const entryAt = (key: Uint8Array): Entry | undefined => this.entries.get(Buffer.from(key).toString());
    return {
      clusterId: async () => this.clusterId,
      revision: async () => this.revision,
      keys: async (from, to, countMax) =>
        [...this.entries.values()]
          .filter(({ key }) => key.compare(from) >= 0 && (to[0] === 0 || key.compare(to) < 0))
          .sort((left, right) => left.key.compare(right.key))
          .slice(0, countMax)
          .map((entry) => ({ ...entry, value: Buffer.of() })),
      get: async (keys, _signal, revision = this.revision) =>
        keys.flatMap((key) => this.#past.get(revision)?.entries.get(Buffer.from(key).toString()) ?? []),
      writeIf: async (writes) => {
        const made = writes.filter(
          ({ key, ifModRevision }) => (entryAt(key)?.modRevision ?? 0n) === ifModRevision,
        );
        const outcomes = writes.map((write) =>
          made.includes(write) ? 'written' : (entryAt(write.key) ?? null),
        );
        const changes = made.map(
          ({ key, put }) => [Buffer.from(key).toString(), put && Buffer.from(put.value)] as const,
        );
        if (made.length > 0) {
          this.change(Object.fromEntries(changes));
          this.story.push(changes.map(([key, value]) => `${value === null ? '-' : '+'}${key}`).join(' '));
        }
        return { revision: this.revision, outcomes };
      },
      hasLease: async () => false,
      close: () => undefined,
    };
  }

  /** Begins an epoch whose revision is raised by a billion, with these changes. */
  async recover(changes: Changes): Promise<void> {
    await this.archive();
    this.#model = await this.#model.child(Number(this.revision));

    this.revision += 1_000_000_000n;
    this.change(changes);
    await this.#model.raisedLog(this.#unarchived.splice(0));
  }

  /** Leaves a gap in the log. */
  loseUnarchived(): void {
    this.#unarchived.length = 0;
  }

  /** Returns the key of the damaged segment. A sound one follows it. */
  async archiveWithDamage(): Promise<string> {
    const segment = await this.#model.log(this.#unarchived.splice(0));
    this.change({ '/first': 'again' });
    await this.archive();

    this.#model.damage(segment);
    return segment;
  }

  async archive(): Promise<void> {
    const records = this.isArchiving ? this.#unarchived.splice(0) : [];
    if (records.length > 0) this.#archiving = this.#archiving.then(() => this.#model.log(records));
    await this.#archiving;
  }
}
