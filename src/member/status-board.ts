import type { Clock } from '../base/ports.ts';
import type { MemberStatus } from '../protocol/member-status.ts';

export type StatusDraft = Omit<MemberStatus, 'sequence'>;

/** Assigns sequence numbers to status changes and wakes long-polling callers. */
export interface StatusBoard {
  readonly sequence: number;
  /**
   * If the status has changed, publishes it under a new sequence number. Updates that only report progress are
   * throttled.
   */
  publish(draft: StatusDraft): void;
  /** Resolves when the sequence number differs from `after`, when `waitMs` elapses, or when `signal` aborts. */
  wait(after: number, waitMs: number, signal: AbortSignal): Promise<void>;
}

/** The minimum interval between status updates that only report progress, such as a new Raft index. */
const PROGRESS_MS = 1_000;
const LEARNER_PROGRESS_MS = 250;

export function createStatusBoard(clock: Clock): StatusBoard {
  let sequence = 1;
  let significant = '';
  let progress = '';
  let changedAtMs = Number.NEGATIVE_INFINITY;
  const waiting = new Set<AbortController>();
  return {
    get sequence() {
      return sequence;
    },
    publish(draft) {
      const next = { significant: significantPart(draft), progress: progressPart(draft) };
      const pauseMs = draft.probe?.isLearner === true ? LEARNER_PROGRESS_MS : PROGRESS_MS;
      const moved = next.progress !== progress && clock.monotonicMs() - changedAtMs >= pauseMs;
      if (next.significant === significant && !moved) return;
      ({ significant, progress } = next);
      changedAtMs = clock.monotonicMs();
      sequence += 1;
      for (const waiter of waiting) waiter.abort('changed');
    },
    async wait(after, waitMs, signal) {
      if (sequence !== after || signal.aborted) return;
      const woken = new AbortController();
      const wake = () => woken.abort('aborted');
      waiting.add(woken);
      signal.addEventListener('abort', wake, { once: true });
      await clock.sleep(waitMs, woken.signal);
      waiting.delete(woken);
      signal.removeEventListener('abort', wake);
    },
  };
}

/** Blanks out the probe fields that change constantly while etcd is handling writes. */
const WITHOUT_MOVING = {
  ageMs: undefined,
  readAgeMs: undefined,
  readTriedMs: undefined,
  raftIndex: undefined,
  raftAppliedIndex: undefined,
  revision: undefined,
  dbSizeBytes: undefined,
  dbSizeInUseBytes: undefined,
};

/** Serializes the status fields whose changes are published immediately. */
function significantPart(draft: StatusDraft): string {
  const job = { ...draft.recovery?.job, progress: undefined };
  const recovery = { ...draft.recovery, job, quorumAgeMs: undefined };
  return JSON.stringify({
    ...draft,
    recovery,
    floor: undefined,
    // A disk that fills is news each time that its free space has halved.
    freeBytes: Object.values(draft.freeBytes ?? {}).map((bytes = 0) => Math.floor(Math.log2(bytes + 1))),
    probe: { ...draft.probe, ...WITHOUT_MOVING },
  });
}

function progressPart({ probe, floor, recovery }: StatusDraft): string {
  return JSON.stringify([
    floor,
    probe?.revision,
    probe?.raftAppliedIndex,
    probe?.dbSizeBytes,
    recovery?.job?.progress,
  ]);
}
