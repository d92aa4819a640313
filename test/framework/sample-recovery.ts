import { NO_RECOVERY, type PublishedRecovery } from '../../src/protocol/api/recoveries.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { Outage, Recovery, RecoveryReport } from '../../src/protocol/record/recovery.ts';
import type { RecoveryOutlook } from '../../src/protocol/recovery/outlook.ts';
import { sampleView } from './sample-view.ts';

const AT_MS = Date.UTC(2026, 0, 2, 3);

export const viewWith = (recovery: Partial<PublishedRecovery>): PublishedView =>
  sampleView({ recovery: { ...NO_RECOVERY, ...recovery } });

export const OUTAGE: Outage = {
  id: 'outage-1',
  openedAtMs: AT_MS,
  quorum: 'impossible',
  servedUntilMs: AT_MS,
  upToDateAtMs: {},
  revisions: [],
  knownRevision: '120',
  vouched: [],
  waitedMs: 0,
  leaderlessMs: 0,
};

export const OUTLOOK: RecoveryOutlook = {
  outage: 'outage-1',
  state: 'waiting',
  message: 'etcd-1 may still be running',
  knownRevision: '120',
  authentication: false,
  archiveRead: false,
  isReadingArchive: false,
  mayRecover: true,
  members: [
    { slot: 'etcd-0', hostname: 'agent-0', agentId: 'S0', fate: 'present', evidence: 'it responds' },
    { slot: 'etcd-1', hostname: 'agent-1', agentId: 'S1', fate: 'unreachable', evidence: 'TASK_UNREACHABLE' },
  ],
  choices: [
    {
      source: 'all',
      keeps: 'the disk of etcd-0 and the archive',
      loss: { kind: 'possible', boundMs: 541_200 },
      estimateMs: 1200,
    },
    { source: 'archive', keeps: 'the archive', loss: { kind: 'possible', boundMs: null } },
  ],
};

export const RECOVERY: Recovery = {
  id: 'recovery-1',
  kind: 'quorum-loss',
  by: null,
  openedAtMs: AT_MS,
  choice: 'all',
  point: null,
  maxLossMs: null,
  mayDropAuthentication: false,
  members: [],
  rejected: [],
  attempt: 1,
  token: 'token',
  step: 'fetch',
  stepStartedAtMs: AT_MS,
  waitedMs: 0,
  times: [],
  builder: null,
  file: null,
  stalledMs: 0,
  failedSeats: [],
  founders: [],
};

export const RECOVERY_REPORT: RecoveryReport = {
  id: RECOVERY.id,
  kind: 'quorum-loss',
  by: null,
  state: 'serving',
  openedAtMs: AT_MS,
  decidedAtMs: AT_MS + 2000,
  reason: 'the disk of etcd-0, because it has the most advanced log, and the later revisions in the archive',
  oldEpoch: { number: 1, clusterId: 'c1' },
  members: [
    {
      slot: 'etcd-0',
      seat: 's0',
      hostname: 'agent-0',
      missing: false,
      evidence: 'it responds',
      log: { last: { term: '2', index: '130' }, damage: null },
    },
    { slot: 'etcd-1', seat: 's1', hostname: 'agent-1', missing: true, evidence: 'marked gone', log: null },
  ],
  times: [
    { step: 'detect', tookMs: 241_000 },
    { step: 'build', tookMs: 830 },
  ],
  result: {
    epoch: 2,
    attempt: 1,
    clusterId: 'c2',
    founders: ['etcd-0', 'etcd-2'],
    sourceSeat: 's0',
    knownRevision: '120',
    servedUntilMs: AT_MS - 240_500,
    loss: { kind: 'possible', boundMs: 1200 },
    file: {
      sha256: 'ab'.repeat(32),
      sizeBytes: 20_480,
      revision: '121',
      headRevision: '1000000121',
      committedRevision: '121',
      diskRevision: '118',
      archiveRevision: '121',
      forkRevision: null,
      provenRevision: null,
      authentication: false,
      notes: [],
    },
  },
  lateDisks: [
    {
      slot: 'etcd-1',
      seat: 's1',
      hostname: 'agent-1',
      volumeId: 'v1',
      atMs: AT_MS + 60_000,
      kept: true,
      message: 'it has writes that were not recovered',
      found: { revision: '122', changes: 1, keys: ['/secret\u001b[2J'], snapshot: 'salvaged.db' },
    },
  ],
};
