import type { KeyObject } from 'node:crypto';
import { CodedError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { DataFileRequest } from '../../protocol/members-port.ts';
import { openTicket, type Ticket, TicketError, ticketClock } from '../../protocol/recovery/ticket.ts';
import type { JobRunner, JobWork } from './job-runner.ts';

export interface ServedFile {
  readonly sizeBytes: number;
  /** Each chunk is valid only until the next one is requested. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Aborts if the transfer must be cut off, because the file is about to change or the recipient has started over. */
  readonly cancelled: AbortSignal;
  /** Must be called when the transfer has ended. */
  release(): void;
}

/** The ticket is valid, but the data file cannot be served. */
export class DataFileError extends CodedError<'absent' | 'busy'> {}

/** Enough for the other members of the largest cluster, and the scheduler. */
export const READERS_MAX = 8;

export interface DataFileServerOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly cluster: string;
  readonly schedulerKey: KeyObject;
  readonly jobs: JobRunner;
  readonly loadJobs: () => Promise<JobWork>;
}

/** Decides who may download the data file that this member has built. */
export class DataFileServer {
  readonly #options: DataFileServerOptions;
  /** The transfers in progress, by recipient. */
  readonly #readers = new Map<string, AbortController>();
  /** The generation of the newest known scheduler, and an estimate of that scheduler's time. */
  #scheduler: { readonly generation: number; readonly nowMs: () => number } | null = null;

  constructor(options: DataFileServerOptions) {
    this.#options = options;
  }

  /** Records when a scheduler sent an order, so that ticket expiry is checked against that scheduler's clock. */
  noteSchedulerTime(generation: number, sentAtMs: number): void {
    this.#scheduler = { generation, nowMs: ticketClock(this.#options.clock, sentAtMs) };
  }

  /** Rejects with a `TicketError` or a {@link DataFileError}. */
  async open({ sha256, ticket }: DataFileRequest): Promise<ServedFile> {
    const { cluster, schedulerKey, jobs, loadJobs, log } = this.#options;
    const { recipient } = openTicket(ticket, {
      cluster,
      file: sha256,
      publicKey: schedulerKey,
      nowMs: (opened) => this.#timeOfIssuer(opened),
    });
    const file = jobs.builtFile();
    if (file?.sha256 !== sha256) throw new DataFileError('absent', `this member has no data file ${sha256}`);
    const work = await loadJobs();
    const earlier = this.#readers.get(recipient);
    if (earlier === undefined && this.#readers.size >= READERS_MAX) {
      throw new DataFileError('busy', `${READERS_MAX} downloads are already in progress`);
    }
    earlier?.abort();
    const reader = new AbortController();
    this.#readers.set(recipient, reader);
    log.info('serving the data file', { recipient, sha256 });
    return {
      sizeBytes: file.sizeBytes,
      chunks: work.readDataFile(),
      cancelled: AbortSignal.any([reader.signal, file.withdrawn]),
      release: () => {
        if (this.#readers.get(recipient) === reader) this.#readers.delete(recipient);
      },
    };
  }

  #timeOfIssuer({ generation, issuedAtMs }: Ticket): number {
    const known = this.#scheduler;
    if (known === null || generation > known.generation) {
      // A scheduler that took over after the file was built sends no job to this member, so use the ticket's time.
      this.noteSchedulerTime(generation, issuedAtMs);
      return issuedAtMs;
    }
    if (generation === known.generation) return known.nowMs();
    throw new TicketError('expired', 'the ticket comes from a scheduler that is no longer active');
  }
}
