import type { Clock, Logger } from '../../base/ports.ts';
import type { StreamClient } from '../../etcd/port.ts';
import type { ArchiveWork } from '../../protocol/api/archive-view.ts';
import type { Schedule } from '../../protocol/options/schedule.ts';
import type { TestRecord } from '../catalogue/catalogue.ts';
import type { Gap } from '../format/documents.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import type { Full, FullOptions, MemberSnapshot } from '../log/full.ts';
import type { RestoreOptions } from '../restore/restore-options.ts';
import type { CreateSnapshotFile } from '../snapshot/local-snapshot.ts';
import type { Pace } from '../upkeep/pace.ts';
import type { ArchiveVerification } from '../upkeep/scheduled-verification.ts';
import type { Cause, FullRequest, Need } from './full-needs.ts';

export interface UpkeepOptions {
  /** `null` in a location that gets its full backups by copying. */
  readonly source: FullSource | null;
  readonly target: { readonly archive: Archive; readonly epoch: Epoch };
  readonly policy: UpkeepPolicy;
  readonly limits: { readonly logBytesPerFull: number | null; readonly testCatchUpMs: number };
  /** Also called for an earlier writer's failure, if no tested full backup has followed it. */
  readonly onFailedTest: (problem: string, gap: Gap | null) => void;
  readonly onFull?: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Cancels reading and writing the results of tests. */
  readonly closed: AbortSignal;
}

export interface FullSource extends Pick<FullOptions, 'generation' | 'admitFull'> {
  /** Returns the URL of the member to back up, or `null` if no member is known. */
  readonly member: (signal: AbortSignal) => Promise<string | null>;
  readonly connect: (url: string) => StreamClient;
  readonly createSnapshotFile?: CreateSnapshotFile | undefined;
}

export interface UpkeepPolicy {
  /** If `null`, full backups are taken only when they are needed or requested. */
  readonly fullSchedule: Schedule | null;
  /** Prunes old backups after each full backup. With `null`, all are kept. */
  readonly retain: ((signal: AbortSignal) => Promise<void>) | null;
  /** Runs `testRestore` of recovery-restore.ts on a new full backup, wherever there is room for it. */
  readonly testRestore: (
    archive: Archive,
    full: Full,
    signal: AbortSignal,
    onProgress: NonNullable<RestoreOptions['onProgress']>,
  ) => Promise<string | null>;
  /** `null` disables the test restores of the newest revision. */
  readonly verification: {
    readonly schedule: Schedule | null;
    readonly run: (signal: AbortSignal) => Promise<ArchiveVerification>;
    /** Tests some thinned and pinned backups, and stores the results itself. */
    readonly runOld?: (signal: AbortSignal) => Promise<void>;
  } | null;
  /** Whether an epoch without any test gets one as soon as it has a full backup, unless there is no schedule. */
  readonly testsAtOnce?: boolean | undefined;
  /** Set if the epoch was created by a recovery. Its first full backup is then verified, and passed to this. */
  readonly onFirstFull?: ((full: Full) => void) | undefined;
  readonly pace?: Pace | undefined;
  /** Given by a host, so that these pauses outlast the pass. */
  readonly repeats?: UpkeepState['repeats'] | undefined;
}

export interface Attempts {
  readonly count: number;
  readonly endedAtMs: number;
}

/** A snapshot that its owner saves to the local disk, and will close. */
export interface OfferedSnapshot extends MemberSnapshot {
  readonly startedAtMs: number;
}

export const NO_ATTEMPTS: Attempts = { count: 0, endedAtMs: -Infinity };

/** All that a pass knows. `nextJob` reads it, and the jobs change it. Times are monotonic, except `countedFromMs`. */
export class UpkeepState {
  startedAtMs = 0;
  running = new Map<'full' | 'test' | 'results' | 'pruning', Promise<void>>();

  newest: Full | null = null;
  /** When it arrived, if this pass has seen that. */
  newestAtMs = -Infinity;
  /** The earliest time that the wall clock has shown since. If it was set back, the schedule counts from there. */
  countedFromMs = Infinity;
  /** What was logged since the newest backup began. */
  logBytes = 0;
  loggedRevision = 0n;
  /** `isTried` is set once an attempt has begun since the need arose. */
  needs: readonly (Need & { readonly isTried?: true })[] = [];
  requests: readonly FullRequest[] = [];
  /** Storing this costs etcd nothing. */
  offer: { readonly snapshot: OfferedSnapshot; readonly release: () => void } | null = null;
  /** Until then, the catch-up may still make an offer. */
  offerByMs = -Infinity;
  work: ArchiveWork | undefined;
  fullProblem: string | null = null;

  /** The attempts in a row that have failed, or have left a need open. */
  failures = NO_ATTEMPTS;
  /** How many snapshots the store has wasted since the newest backup. */
  wasted = 0;
  /** A snapshot was given up, and the store has accepted no probe since. */
  abandoned: { readonly atMs: number; readonly error: Error } | null = null;
  repeats = new Map<Cause, Attempts>();

  results: TestRecord;
  /** What the location holds, or `null` until that has been read. */
  storedResults: TestRecord | null = null;
  resultsFailure: { readonly atMs: number; readonly problem: string } | null = null;
  /** Results are read and stored one after the other. */
  syncs = Promise.resolve();
  /** When the last test of this pass ended. */
  testedAtMs: number | null = null;
  /** Somebody has asked for a full backup, and may have mended what the last test had met. */
  isTestAsked = false;

  isPruningDue = false;
  pruningProblem: string | null = null;

  constructor(epoch: number) {
    this.results = { epoch, tests: [], countedFromMs: null, obstacle: null };
  }
}

/** What a job works with. */
export interface Upkeep extends UpkeepOptions {
  readonly state: UpkeepState;
}
