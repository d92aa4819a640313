import { createHash } from 'node:crypto';
import type { ArchiveFormat, Proof } from '../../../src/backup/format/documents.ts';
import { TLS_KEY } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, type Epoch } from '../../../src/backup/log/archive.ts';
import { type Full, putFull } from '../../../src/backup/log/full.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import type { LogWriter } from '../../../src/backup/log/log-writer.ts';
import { putReport, readReports } from '../../../src/backup/log/recovery-reports.ts';
import { type ArchiveStore, partsOf } from '../../../src/backup/store/store-port.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { RECOVERY_REPORT } from '../../framework/sample-recovery.ts';
import { clock } from '../../wait.ts';
import { listEpochs, listFulls } from '../listings.ts';
import {
  createArchiveIn,
  never,
  sampleRevision,
  sampleRevisions,
  sampleWriter,
  shown,
  TESTED_FORMAT,
} from '../sample-log.ts';
import { smallestBackend } from '../smallest-backend.ts';

export const BASE = 100n;
export const KEYS = Buffer.concat([
  Buffer.of(1),
  Buffer.from('a nonce, a tag and the encrypted keys of the CAs'),
]);

/** Writes an archive as a scheduler would. Revisions count from {@link BASE}, and each takes one second. */
export class SampleHistory {
  readonly archive: Archive;
  epoch: Epoch;
  log: LogWriter;
  #generation = 1;

  static async begin(store: ArchiveStore, format: ArchiveFormat = TESTED_FORMAT): Promise<SampleHistory> {
    const archive = await createArchiveIn(format, store);
    const epoch = await beginEpoch(archive, { epoch: 1, clusterId: 'abc', parent: null, atMs: 2 }, never);
    const history = new SampleHistory(archive, epoch, await sampleWriter({ archive, epoch }, 1));
    await history.log.writeGap({ reason: 'begin', from: '1', to: String(BASE) });
    await history.full();
    return history;
  }

  private constructor(archive: Archive, epoch: Epoch, log: LogWriter) {
    this.archive = archive;
    this.epoch = epoch;
    this.log = log;
  }

  get last(): bigint {
    return this.log.position.lastRevision;
  }

  async write(count: number): Promise<void> {
    for (const one of sampleRevisions(this.last + 1n, this.last + BigInt(count))) {
      const leases = one.revision % 4n === 0n ? [{ id: one.revision, ttlSeconds: 60n }] : [];
      await this.log.write({ atMs: Number(one.revision) * 1000, leases, revisions: [one] });
    }
  }

  async proof(hash = 7): Promise<void> {
    const about: Omit<Proof, 'revision'> = {
      hash,
      compactRevision: '0',
      etcdVersion: '3.5.30',
      memberId: 'f',
      atMs: 1,
    };
    await this.log.writeProof({ revision: String(this.last), ...about });
  }

  async full(reason = 'a test'): Promise<Full> {
    const revision = this.last;
    const database = await smallestBackend(sampleRevision(revision), 1n);
    const bytes = Buffer.concat([database, createHash('sha256').update(database).digest()]);
    const about = { memberId: 'f', etcdVersion: '3.5.30', revisionAtLeast: '1', reason, madeFrom: null };
    const then = { ...clock, wallMs: () => Number(revision) * 1000 + 1 };
    const { archive, epoch } = this;
    const options = { archive, epoch, generation: this.#generation, clock: then };
    return await putFull(options, { data: partsOf(bytes), about }, never);
  }

  async takeOver(): Promise<void> {
    await this.log.close().catch(() => undefined);
    this.#generation += 1;
    this.log = await sampleWriter(this, this.#generation);
  }

  async restoreTo(fork: bigint): Promise<void> {
    const { position } = await findLogEnd(this.archive, this.epoch, never);
    const logEnd = { ...position, lastRevision: String(position.lastRevision) };
    const { epoch } = this.epoch.document;
    const parent = { epoch, forkRevision: String(fork), logEnd };
    const birth = { epoch: epoch + 1, clusterId: `abc${epoch}`, parent, atMs: Number(this.last) * 1000 + 2 };
    this.epoch = await beginEpoch(this.archive, birth, never);
    await this.takeOver();
  }

  /** The steps of a life with everything that an archive can hold. */
  life(): readonly (() => Promise<unknown>)[] {
    const gap = async (reason: 'compacted' | 'lost', from: bigint, to: bigint): Promise<void> =>
      await this.log.writeGap({ reason, from: String(this.last + from), to: String(this.last + to) });
    return [
      () => this.archive.store.put(TLS_KEY, KEYS, { ifAbsent: false, signal: never }),
      () => this.write(12),
      () => this.proof(),
      () => this.proof(8),
      () => gap('compacted', 1n, 5n),
      () => this.full(),
      () => this.write(6),
      () => this.takeOver(),
      () => gap('lost', -3n, -1n),
      () => this.proof(),
      () => this.full(),
      () => this.write(6),
      () => this.restoreTo(this.last - 2n),
      () => this.write(3),
      () => this.full(),
      () => putReport(this.archive, RECOVERY_REPORT, never),
      () => this.write(3),
    ];
  }
}

/** Everything that an archive says, apart from how it is stored. */
export async function meaningOf(archive: Archive): Promise<unknown> {
  const epochs = [];
  for (const epoch of await listEpochs(archive, never)) {
    const [log, leases]: [unknown[], unknown[]] = [[], []];
    for await (const item of readLog(archive, epoch, { signal: never })) {
      if (item.kind === 'proof') log.push(item.proof);
      if (item.kind === 'segment' && item.header.gap !== null) log.push(item.header.gap);
      if (item.kind !== 'batch') continue;
      log.push(...shown(item.batch.revisions).map((text, at) => `${item.times[at]} ${text}`));
      leases.push(...item.batch.leases);
    }
    const fulls = (await listFulls(archive, epoch, never)).map(({ name, document }) => {
      return { name, ...document, version: null, compressed: null, lineage: null };
    });
    const { parent, ...document } = epoch.document;
    epochs.push({ document, fork: parent && [parent.epoch, parent.forkRevision], log, leases, fulls });
  }
  const restorable = (await surveyArchive(archive, never)).epochs.map((epoch) => epoch.restorable);
  return { id: archive.id, epochs, restorable, ...(await readReports(archive, never)) };
}
