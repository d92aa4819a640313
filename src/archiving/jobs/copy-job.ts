import { Copier } from '../../backup/copy/copier.ts';
import type { CopierOptions } from '../../backup/copy/epoch-copier.ts';
import { openCopy } from '../../backup/copy/open-copy.ts';
import { type Archive, type Epoch, openArchive } from '../../backup/log/archive.ts';
import { UpkeepPass } from '../../backup/pass/upkeep-pass.ts';
import { orAborted } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { isInUse } from '../../protocol/api/archive-view.ts';
import type { CopyProgress, SecondLocation, SecondWriter } from '../second-location.ts';
import type { Shared } from '../shared.ts';
import { targetIn } from '../store-opening.ts';
import { GapFiller } from './gap-filler.ts';

/** The pause between two rounds is a multiple of the last one's duration, because the archiver shares the processor. */
const PAUSE = { factor: 3, msMin: 1_000, msMax: 15_000 };
/** Most rounds copy only the log. Everything is copied this often, and in each round for a while after a change. */
const ALL_MS = 60_000;
/** A round that reads a bucket costs as much as four segments. Steady writes get one for this many, after a first few. */
const BUCKET_ROUNDS = { segments: 16, few: 30, allMs: 10 * 60_000 };
const AFTER_CHANGE_MS = 10_000;
const UPKEEP_LIMITS = { logBytesPerFull: null, testCatchUpMs: 5 * 60_000 };
const DAMAGE_REPORTED_MAX = 20;

/** Writes the second location from the first. */
export class CopyJob implements SecondWriter {
  readonly pause = { firstMs: 1_000, msMax: 30_000 };
  readonly #second: SecondLocation;
  readonly #filler: GapFiller;
  #state: 'starting' | 'following' = 'starting';
  #copier: Copier | null = null;
  #upkeep: {
    readonly epoch: number;
    readonly pass: UpkeepPass;
    readonly stop: AbortController;
    readonly signal: AbortSignal;
  } | null = null;
  readonly #damage = new Set<string>();
  #news = { full: false, damage: false };

  constructor(second: SecondLocation) {
    this.#second = second;
    this.#filler = new GapFiller(second);
  }

  /** It has no revisions of its own to store, and may hang in the first location. So only a deletion is awaited. */
  async run(signal: AbortSignal): Promise<void> {
    const failed = new AbortController();

    try {
      await orAborted(signal, this.#copy(AbortSignal.any([signal, failed.signal])));
    } finally {
      failed.abort();
      await this.#filler.rewinding;
    }
  }

  onFailure(error: unknown): 'steady' | 'failing' {
    this.#second.noteFailure(error);
    return this.#state === 'following' ? 'steady' : 'failing';
  }

  progress(): CopyProgress {
    const current = this.#copier?.current;
    const epoch = current?.epoch.document.epoch;
    const upkeep = this.#upkeep?.pass.status();
    return {
      state: this.#state,
      problem: upkeep?.problem ?? null,
      epoch,
      revision: current?.revision ?? 0n,
      lastFull: current?.newestFull ?? null,
      tests: this.#upkeep?.epoch === epoch ? upkeep : undefined,
    };
  }

  async #copy(signal: AbortSignal): Promise<void> {
    this.#state = 'starting';
    const { access, passes, pace, clock, ids } = this.#second.shared;
    const store = await (access.openToRead?.(signal) ?? access.open(signal));
    const from = await openArchive(
      store,
      { archiveId: this.#second.first.progress().id, owner: null },
      signal,
    );
    const to = await this.#open(from, signal);
    const onFull = (): void => {
      this.#news.full = true;
    };
    // The next epoch's log waits for the full backups of the one before.
    const rest = async (epoch: number): Promise<void> => {
      if (epoch === passes.newest?.epoch) await pace?.rest();
    };
    const { policy } = this.#second.place.access;
    const reports = { onFull, onDamage: this.#onDamage };
    const options: CopierOptions = {
      from,
      to,
      clock,
      ids,
      policy,
      ...reports,
      rest: pace && rest,
      skipsKeys: true,
    };
    const copier = new Copier(options, signal);
    this.#filler.noteChange();
    this.#copier = copier;
    onFull();
    let last = { archived: '', version: '', changedMs: 0, allMs: 0 };
    const { isBilled } = from.store.capabilities;
    const roundMs = isBilled ? BUCKET_ROUNDS.segments * Math.min(1000, access.limits.segmentMs ?? 0) : 0;
    const allMs = roundMs > 0 ? BUCKET_ROUNDS.allMs : ALL_MS;
    let paidUntilMs = 0;
    try {
      while (!signal.aborted) {
        const [view, startMs] = [this.#second.first.progress(), clock.monotonicMs()];
        const { epoch, recoveries } = passes.newest ?? {};
        const version = JSON.stringify([view.lastFull?.name, view.gaps.at(-1), epoch, recoveries]);
        if (version !== last.version) last = { ...last, version, changedMs: startMs };
        const wantsAll = last.allMs < last.changedMs + AFTER_CHANGE_MS || startMs - last.allMs >= allMs;
        const isAffordable = paidUntilMs <= startMs + BUCKET_ROUNDS.few * roundMs;
        if (isInUse(view) && (wantsAll || (isAffordable && view.archivedRevision !== last.archived))) {
          if (isAffordable) paidUntilMs = Math.max(paidUntilMs, startMs) + roundMs;
          const isDone = !wantsAll && (await copier.current?.copyLog({ stopsAtGap: true })) === true;
          if (!isDone && (await this.#copyAll(copier, options, signal)) === 'rewound') return;
          last = { ...last, archived: view.archivedRevision, allMs: isDone ? last.allMs : startMs };
        }
        const pauseMs = PAUSE.factor * (clock.monotonicMs() - startMs);
        await clock.sleep(Math.min(Math.max(pauseMs, PAUSE.msMin), PAUSE.msMax), signal);
      }
    } finally {
      await copier.close();
    }
  }

  async #open(from: Archive, signal: AbortSignal): Promise<Archive> {
    await this.#second.prepare(signal);
    const to = await openCopy(from, await targetIn(this.#second.place, signal), signal);

    return await this.#second.admit(to, signal);
  }

  async #copyAll(copier: Copier, options: CopierOptions, signal: AbortSignal): Promise<'copied' | 'rewound'> {
    await copier.copyAll();
    if (await this.#fillGaps(copier, options, signal)) return 'rewound';

    this.#state = 'following';
    const { current } = copier;
    const news = this.#news;
    this.#news = { full: false, damage: false };
    if (news.damage && current?.lacksFull === true)
      askForFull(this.#second.shared, 'the second backup location has met damage in the archive');
    if (current === null || current.revision === 0n) return 'copied';

    const isKept = this.#upkeep?.epoch === current.epoch.document.epoch && !this.#upkeep.signal.aborted;
    if (!isKept) this.#startUpkeep(options.to, current.epoch, signal);
    if (!isKept || news.full) this.#upkeep?.pass.noteCopied(current.newestFull ?? null);
    return 'copied';
  }

  async #fillGaps(copier: Copier, options: CopierOptions, signal: AbortSignal): Promise<boolean> {
    const { current } = copier;
    if (this.#news.damage) this.#filler.noteChange();
    if (this.#news.full) this.#filler.noteFull();
    if (current === null) return false;

    const stopCopying = async (): Promise<void> => {
      this.#state = 'starting';
      this.#copier = null;
      this.#upkeep?.stop.abort();
      await Promise.all([copier.close(), this.#upkeep?.pass.idle()]);
    };
    const ask = (reason: string): void => askForFull(this.#second.shared, reason);
    return await this.#filler.fill({ options, current, askForFull: ask, stopCopying }, signal);
  }

  #startUpkeep(archive: Archive, epoch: Epoch, ended: AbortSignal): void {
    const { shared } = this.#second;
    const { clock, log: logger } = shared;
    this.#upkeep?.stop.abort();
    const stop = new AbortController();
    // The turn may have ended during the copying, and then no listener would hear of it.
    const signal = AbortSignal.any([ended, stop.signal]);

    const pass = new UpkeepPass({
      source: null,
      target: { archive, epoch },
      policy: { ...this.#second.policyFor(archive), fullSchedule: null, testsAtOnce: true },
      limits: UPKEEP_LIMITS,
      onFailedTest: () => askForFull(shared, 'a test restore of the second backup location has failed'),
      clock,
      logger,
      closed: signal,
    });
    this.#upkeep = { epoch: epoch.document.epoch, pass, stop, signal };
    void pass.run(signal);
  }

  readonly #onDamage = (problem: string): void => {
    if (this.#damage.has(problem)) return;
    if (this.#damage.size === DAMAGE_REPORTED_MAX) this.#damage.clear();
    this.#damage.add(problem);
    this.#news.damage = true;
    this.#second.shared.log.warn('the archive is damaged', { problem });
    this.#second.shared.report(
      'the second backup location has left out a damaged part of the archive',
      problem,
    );
  };
}

/** A new full backup mends the copy, once the archive has it and it is copied. */
function askForFull({ fulls, log }: Shared, reason: string): void {
  fulls
    .now(reason)
    .catch((error: unknown) =>
      log.warn('failed to take a full backup for the copy', { problem: describeError(error) }),
    );
}
