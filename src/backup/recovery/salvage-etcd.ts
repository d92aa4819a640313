import type { Clock, RunningProcess } from '../../base/ports.ts';
import { createExitReasonTracker } from '../../etcd/log-line.ts';
import { minorOf } from '../backend/backend.ts';
import type { RaftPosition } from '../wal/format.ts';
import { readEntryData } from '../wal/reader.ts';
import type { DirectoryContent } from './data-directory.ts';
import { SalvageError } from './salvage-error.ts';
import type { SalvagePlan } from './salvage-plan.ts';

/*
 * A salvage starts a temporary etcd to apply the missing entries. This etcd belongs to a cluster with two voters, and
 * the other voter never runs. etcd applies committed entries at startup, but can never become the leader. It therefore
 * expires no lease and accepts no write.
 */

/** These URLs name sockets in etcd's working directory. An absolute path could exceed the limit of 107 bytes. */
const PEER_URL = 'unix://peer:0';
const CLIENT_URL = 'unix://client:0';
const MEMBER = { id: 1n, name: 'salvage', peerUrl: PEER_URL } as const;
const ABSENT_VOTER = { id: 2n, name: 'absent', peerUrl: 'unix://absent:0' } as const;
const START: RaftPosition = { term: 1, index: 1 };

const POLL_MS = 5;
/** etcd reads the whole database at startup, which takes minutes for a large store on a slow disk. */
const APPLY_MINUTES_MAX = 30;
const CRASH = /panic|unexpected fault address|failed to unmarshal/;
const MACHINE_PROBLEM =
  /no space left|disk quota exceeded|out of memory|cannot allocate|too many open files|temporarily unavailable|input\/output error|read-only file system|permission denied|file too large/;

export interface SalvageEtcdPorts {
  /** Starts etcd with the data directory as its working directory. */
  readonly start: (args: readonly string[], onLine: (line: string) => void) => Promise<RunningProcess>;
  /** Whether etcd has written a `.snap` file for this position. */
  readonly hasSnapshot: (position: RaftPosition) => Promise<boolean>;
  readonly quotaBytes: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export function salvageContent({ backend }: SalvagePlan): DirectoryContent {
  return {
    clusterId: 1n,
    memberId: MEMBER.id,
    members: [MEMBER, ABSENT_VOTER],
    voters: [MEMBER.id, ABSENT_VOTER.id],
    snapshot: START,
    etcdMinor: minorOf(backend),
    // Writes that the old cluster rejected because of an alarm must be rejected again.
    keepsAlarms: true,
    segmentBytes: 0,
  };
}

/**
 * Yields the plan's requests, then an empty request. The extra request is needed because etcd never takes a snapshot
 * after only one entry.
 */
export async function* salvageRequests(plan: SalvagePlan): AsyncGenerator<Uint8Array, void, undefined> {
  for (const entry of plan.entries) yield await readEntryData(entry);
  yield new Uint8Array();
}

/** Where the new log ends once it holds all {@link salvageRequests}. */
export const salvageEnd = (plan: SalvagePlan): RaftPosition => ({
  term: START.term,
  index: START.index + plan.entries.length + 1,
});

/**
 * Runs etcd until it takes a snapshot at the last entry. Taking a snapshot makes etcd commit the database. The promise
 * settles only after etcd has exited. Rejects with a {@link SalvageError}.
 */
export async function applyEntries(plan: SalvagePlan, ports: SalvageEtcdPorts): Promise<void> {
  const { clock, signal } = ports;
  const reason = createExitReasonTracker();
  const seen = { crash: false, machineProblem: false, exit: false };
  const running = await ports.start(argumentsFor(plan, ports.quotaBytes), (line) => {
    reason.add(line);
    seen.crash ||= CRASH.test(line);
    seen.machineProblem ||= MACHINE_PROBLEM.test(line);
  });
  void running.exit.then(() => {
    seen.exit = true;
  });
  try {
    const endMs = clock.monotonicMs() + APPLY_MINUTES_MAX * 60_000;
    while (!(await ports.hasSnapshot(salvageEnd(plan)))) {
      signal.throwIfAborted();
      if (seen.exit) {
        const { signal: killedBy } = await running.exit;
        if (killedBy === null && seen.crash && !seen.machineProblem) {
          throw new SalvageError('damaged', `etcd crashed on a copy of the member's data: ${reason.text()}`);
        }
        throw new SalvageError(
          'not-applied',
          `etcd exited before it had applied the log: ${killedBy ?? reason.text()}`,
          {
            hint: "Check the member's free disk space and memory.",
          },
        );
      }
      if (clock.monotonicMs() > endMs) {
        throw new SalvageError(
          'not-applied',
          `etcd did not apply the log within ${APPLY_MINUTES_MAX} minutes`,
        );
      }
      await clock.sleep(POLL_MS, signal);
    }
  } finally {
    // SIGTERM would be no gentler, because etcd handles it only after it has found a leader.
    running.signal('SIGKILL');
    await running.exit;
  }
}

function argumentsFor(plan: SalvagePlan, quotaBytes: number): readonly string[] {
  return [
    `--name=${MEMBER.name}`,
    '--data-dir=.',
    `--listen-peer-urls=${PEER_URL}`,
    `--initial-advertise-peer-urls=${PEER_URL}`,
    `--listen-client-urls=${CLIENT_URL}`,
    `--advertise-client-urls=${CLIENT_URL}`,
    '--initial-cluster-state=existing',
    '--enable-grpc-gateway=false',
    `--quota-backend-bytes=${quotaBytes}`,
    // etcd takes a snapshot once it has applied more than this number of entries.
    `--snapshot-count=${plan.entries.length}`,
    '--pre-vote=true',
    '--logger=zap',
    '--log-outputs=stderr',
    // Suppress warnings. They quote users' keys, and a key's text could be mistaken for the cause of a crash.
    '--log-level=error',
  ];
}
