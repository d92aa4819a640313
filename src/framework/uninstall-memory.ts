import * as z from 'zod';
import type { ArchiveAccess } from '../archiving/archive-access.ts';
import { jsonOf } from '../base/body.ts';
import { type Clock, StateStoreError, type UninstallNote } from '../base/ports.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { SchedulerConfig } from './config.ts';
import type { RecoveryPorts } from './recovery/recovery-ports.ts';

/*
 * A scheduler without a record creates a cluster, so an uninstall leaves a note that tells its restart from a first start.
 * The note is written before the record is deleted, and removed after the next record is stored. While a record exists,
 * the note means nothing. So a crash at any step is safe, and releases that do not know the note can ignore it.
 */

const noteSchema = z.object({
  /** No earlier than the deployment of the scheduler that has finished the uninstall. */
  atMs: z.number(),
  /** The start options of the cluster's schedulers. They may have stayed in a unit or an app. */
  startOptions: z.array(z.string()).readonly(),
  /** The reservations that were not released. */
  skipped: z.array(z.string()).readonly(),
});
type Note = z.infer<typeof noteSchema>;

interface Ports {
  readonly uninstallNote: UninstallNote;
  readonly clock: Clock;
  readonly archive: ArchiveAccess | null;
  readonly recovery: Pick<RecoveryPorts, 'initialSnapshot'>;
}

/** Its methods reject with a `StateStoreError`. */
export class UninstallMemory {
  readonly #config: SchedulerConfig;
  readonly #ports: Ports;
  #note: Note | null = null;

  constructor(config: SchedulerConfig, ports: Ports) {
    this.#config = config;
    this.#ports = ports;
  }

  get skipped(): readonly string[] {
    return this.#note?.skipped ?? [];
  }

  /** Whether a scheduler without a record was only restarted after an uninstall. */
  async isRestart(): Promise<boolean> {
    // `--bootstrap` is given for one start. A rehearsal needs an empty directory, which a mere restart does not have.
    if (this.#config.bootstrap !== 'auto' || this.#ports.archive?.rehearsed !== undefined) return false;

    const note = await this.#read();
    if (note === null) return false;

    const isDeployedAgain = (this.#config.deployment?.atMs ?? Number.NEGATIVE_INFINITY) > note.atMs;
    return !isDeployedAgain && this.#startOptions().every((option) => note.startOptions.includes(option));
  }

  /** @param record `null` if another scheduler, or an earlier process, has deleted it */
  async remember(record: ClusterRecord | null): Promise<void> {
    const { clock, uninstallNote } = this.#ports;
    // DC/OS keeps asking for the uninstall until it has removed the app, so the next scheduler is a new install.
    if (this.#config.deployment?.isBeingRemoved === true) return await this.forget();

    const atMs = Math.max(clock.wallMs(), this.#config.deployment?.atMs ?? 0);
    const known =
      record === null
        ? await this.#read()
        : { atMs, startOptions: [], skipped: record.uninstall?.skipped ?? [] };
    // With `--uninstall` and no note, the record may only have been lost.
    if (known === null) return;

    const added = this.#startOptions().filter((option) => !known.startOptions.includes(option));
    this.#note = { ...known, startOptions: [...known.startOptions, ...added] };
    if (record !== null || added.length > 0)
      await uninstallNote.save(new TextEncoder().encode(`${JSON.stringify(this.#note)}\n`));
  }

  async forget(): Promise<void> {
    await this.#ports.uninstallNote.remove();
  }

  async #read(): Promise<Note | null> {
    const { uninstallNote } = this.#ports;
    const bytes = await uninstallNote.load();
    if (bytes === null) return null;

    const { data } = noteSchema.safeParse(jsonOf(new TextDecoder().decode(bytes)));
    if (data !== undefined) return data;
    throw new StateStoreError('corrupt', `the note of an uninstall in ${uninstallNote.place} is malformed`, {
      hint: 'To allow a new cluster, delete it.',
    });
  }

  /** The lasting options that say how a cluster is to begin. Addresses are left out, because they may hold credentials. */
  #startOptions(): readonly string[] {
    const options: string[] = [];
    if (this.#config.spec.moveFrom !== undefined) options.push('--move-from');
    if (this.#ports.recovery.initialSnapshot !== null) options.push('--initial-snapshot');
    return options;
  }
}
