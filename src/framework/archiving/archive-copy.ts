import { Pruner } from '../../backup/archiver/pruner.ts';
import { RestoreTester, type VerificationOptions } from '../../backup/archiver/restore-tester.ts';
import { Copier } from '../../backup/copy/copier.ts';
import type { CopierOptions } from '../../backup/copy/epoch-copier.ts';
import { openCopy } from '../../backup/copy/open-copy.ts';
import { ArchiveError } from '../../backup/errors.ts';
import { type Archive, openArchive } from '../../backup/log/archive.ts';
import { backoffMs } from '../../base/backoff.ts';
import { describeError, hintOf } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import { isInUse, type PublishedArchive, type PublishedCopy } from '../../protocol/api/archive-view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { CopyAccess } from './archive-access.ts';
import { verificationOf } from './archiving-status.ts';
import { Lag } from './lag.ts';

export interface ArchiveCopyOptions extends Pick<CopierOptions, 'opensKeys'> {
  readonly access: CopyAccess;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  readonly report: (text: string, reason: string) => void;
  readonly first: () => PublishedArchive;
  readonly fullNow: (reason: string) => Promise<unknown>;
  /** Waits for a time that a second clock confirms. */
  readonly confirmedMs: (signal: AbortSignal) => Promise<number>;
}

/** The pause between two rounds is a multiple of the last one's duration, because the archiver shares the processor. */
const PAUSE = { factor: 3, msMin: 1_000, msMax: 15_000 };
/** Most rounds copy only the log. Everything is copied this often, and in each round for a while after a change. */
const ALL_MS = 60_000;
const AFTER_CHANGE_MS = 10_000;
const RETRY_MS_MAX = 30_000;
const CATCH_UP_MS = 5 * 60_000;
const DAMAGE_REPORTED_MAX = 20;
const WAITING = { state: 'waiting', problem: null } as const;
const KEY_HINT = 'Set --archive-copy-key-file to the key of the copy, or choose an empty place.';

/** Keeps `--archive-copy` up to date. It only reads what the archiver has stored, and nothing ever waits for it. */
export class ArchiveCopy {
  readonly #options: ArchiveCopyOptions;
  #state: Pick<PublishedCopy, 'state' | 'problem'> = { state: 'starting', problem: null };
  #record: ClusterRecord | null = null;
  #lag: Lag;
  #copier: Copier | null = null;
  #pruner: Pruner | null = null;
  #tests: { readonly epoch: number; readonly tester: RestoreTester; readonly stop: AbortController } | null =
    null;
  readonly #damage = new Set<string>();
  #news = { full: false, damage: false };

  constructor(options: ArchiveCopyOptions) {
    this.#options = options;
    this.#lag = new Lag(options.clock);
  }

  passed(record: ClusterRecord, clusterRevision: bigint): void {
    if (record.epoch.number !== this.#record?.epoch.number) this.#lag = new Lag(this.#options.clock);
    this.#record = record;
    this.#lag.note(BigInt(this.#options.first().archivedRevision), this.#revision);
    this.#lag.note(clusterRevision, this.#revision);
  }

  view(): PublishedCopy {
    const tests =
      this.#tests?.epoch === this.#record?.epoch.number ? this.#tests?.tester.status() : undefined;
    const { state, problem } = isInUse(this.#options.first()) ? this.#state : WAITING;
    return {
      place: this.#options.access.place,
      state,
      problem: problem ?? this.#pruner?.problem ?? null,
      copiedRevision: String(this.#revision),
      lagMs: this.#lag.behindMs(this.#revision),
      lastVerification: verificationOf(tests ?? null),
      nextTestAtMs: tests?.nextTestAtMs ?? null,
      testObstacle: tests?.testObstacle ?? null,
    };
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log, first } = this.#options;
    for (
      let failures = 0;
      !signal.aborted;
      await clock.sleep(backoffMs(failures + 1, PAUSE.msMin, RETRY_MS_MAX), signal)
    ) {
      if (!isInUse(first())) continue;
      const stop = new AbortController();
      try {
        await this.#follow(AbortSignal.any([signal, stop.signal]));
      } catch (error) {
        if (signal.aborted) return;
        failures = this.#state.state === 'following' ? 0 : failures + 1;
        const isRefusal = error instanceof ArchiveError && !PASSING.has(error.code);
        const problem = `${describeError(error)}${isRefusal ? `. ${hintOf(error, '')}` : ''}`.trim();
        if (problem !== this.#state.problem) log.warn('failed to copy the archive; retrying', { problem });
        this.#state = { state: isRefusal ? 'refused' : 'away', problem };
      } finally {
        stop.abort();
      }
    }
  }

  get #revision(): bigint {
    const current = this.#copier?.current;
    return current?.epoch.document.epoch === this.#record?.epoch.number ? (current?.revision ?? 0n) : 0n;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { access, clock, log, first, confirmedMs } = this.#options;
    const from = await openArchive(
      await access.openFirst(signal),
      { archiveId: first().id, owner: null },
      signal,
    );
    const to = await openCopy(from, { store: await access.open(signal), keyHint: KEY_HINT }, signal);
    const onFull = (): void => {
      this.#news.full = true;
    };
    const copier = new Copier({ ...this.#options, from, to, onFull, onDamage: this.#onDamage }, signal);
    this.#copier = copier;
    this.#pruner = new Pruner(
      async (within) => await access.retain(to, await confirmedMs(within), within),
      log,
    );
    onFull();
    let last = { archived: '', version: '', changedMs: 0, allMs: 0 };
    try {
      while (!signal.aborted) {
        const [view, startMs] = [first(), clock.monotonicMs()];
        const { epoch, tls, recoveries } = this.#record ?? {};
        const version = JSON.stringify([
          view.lastFull?.name,
          view.gaps.at(-1),
          epoch?.number,
          tls,
          recoveries,
        ]);
        if (version !== last.version) last = { ...last, version, changedMs: startMs };
        const wantsAll = last.allMs < last.changedMs + AFTER_CHANGE_MS || startMs - last.allMs >= ALL_MS;
        if (isInUse(view) && (wantsAll || view.archivedRevision !== last.archived)) {
          const isDone = !wantsAll && (await copier.current?.copyLog({ stopsAtGap: true })) === true;
          if (!isDone) await this.#copyAll(copier, to, signal);
          last = { ...last, archived: view.archivedRevision, allMs: isDone ? last.allMs : startMs };
        }
        const pauseMs = PAUSE.factor * (clock.monotonicMs() - startMs);
        await clock.sleep(Math.min(Math.max(pauseMs, PAUSE.msMin), PAUSE.msMax), signal);
      }
    } finally {
      await copier.close();
    }
  }

  async #copyAll(copier: Copier, to: Archive, signal: AbortSignal): Promise<void> {
    await copier.copyAll();
    this.#state = { state: 'following', problem: null };
    const { current } = copier;
    const news = this.#news;
    this.#news = { full: false, damage: false };
    if (news.damage && current?.lacksFull === true)
      this.#askForFull('the copy has met damage in the archive');
    if (current === null || current.revision === 0n) return;
    const { epoch } = current.epoch.document;
    if (this.#tests?.epoch !== epoch || this.#tests.stop.signal.aborted) this.#startTests(to, epoch, signal);
    else if (news.full) this.#tests.tester.retry();
    if (news.full) this.#pruner?.soon(signal);
  }

  #startTests(archive: Archive, epoch: number, ended: AbortSignal): void {
    const { access, clock, log: logger } = this.#options;
    this.#tests?.stop.abort();
    const stop = new AbortController();
    ended.addEventListener('abort', () => stop.abort(), { once: true, signal: stop.signal });
    const verification: VerificationOptions = {
      schedule: access.verification.schedule,
      run: async (within) => await access.verification.run(archive, within),
    };
    const tester = new RestoreTester({
      archive,
      epoch,
      verification,
      clock,
      logger,
      catchUpMs: CATCH_UP_MS,
      testsAtOnce: true,
      hasFull: () => true,
      onFailure: () => this.#askForFull('a test restore of the copy has failed'),
      closed: stop.signal,
    });
    this.#tests = { epoch, tester, stop };
    void tester.sync().then(async () => await tester.run(stop.signal));
  }

  readonly #onDamage = (problem: string): void => {
    if (this.#damage.has(problem)) return;
    if (this.#damage.size === DAMAGE_REPORTED_MAX) this.#damage.clear();
    this.#damage.add(problem);
    this.#news.damage = true;
    this.#options.log.warn('the archive is damaged', { problem });
    this.#options.report('the copy has left out a damaged part of the archive', problem);
  };

  #askForFull(reason: string): void {
    const { fullNow, log } = this.#options;
    fullNow(reason).catch((error: unknown) =>
      log.warn('failed to take a full backup for the copy', { problem: describeError(error) }),
    );
  }
}

/** The next attempt mends these by itself. */
const PASSING: ReadonlySet<ArchiveError['code']> = new Set(['fenced', 'missing']);
