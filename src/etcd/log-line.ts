import type { KvHash } from './port.ts';

/** Log lines are truncated to this many characters in a status report. */
const LOG_TEXT_MAX = 500;

/**
 * Whether the log line reports that the member was removed from the cluster. etcd then exits with code 0, but it can
 * never rejoin with this data directory.
 */
export function reportsRemoval(line: string): boolean {
  return line.includes('the member has been permanently removed from the cluster');
}

/** Whether etcd reports that it accepts peer connections. etcd 3.6 logs a different message than 3.4 and 3.5. */
export function reportsServingPeers(line: string): boolean {
  return line.includes('serving peer traffic') || line.includes('cmux::serve');
}

/** Whether etcd reports that it has lost, found or changed its leader. This is only a cue to ask for its status. */
export function reportsLeaderChange(line: string): boolean {
  return line.includes('"msg":"raft.node: ');
}

/** Whether etcd reports that it refuses to serve because its data is inconsistent with its peers. */
export function reportsInconsistency(line: string): boolean {
  return line.includes('found data inconsistency with peers');
}

/** Whether etcd reports a full disk. Unlike an exceeded backend quota, a full disk makes etcd exit. */
export function reportsDiskFull(line: string): boolean {
  return line.includes('no space left on device');
}

/** Whether etcd rejects its command line. `text` is from an {@link ExitReasonTracker}. */
export function reportsBadFlag(text: string): boolean {
  return /^(flag provided but|invalid (boolean )?value |failed to verify flags|error verifying flags)/.test(
    text,
  );
}

/**
 * Whether the line is about a failed TLS handshake. Such a line quotes text that any stranger can choose, so it must
 * not be interpreted.
 */
export function reportsRejectedConnection(line: string): boolean {
  return line.includes('"msg":"rejected connection');
}

/** Whether etcd complains about a connection that ended before its first byte, as Mesos's TCP health check does. */
export function reportsPortCheck(line: string): boolean {
  return reportsRejectedConnection(line) && parseObject(line)?.['error'] === 'EOF';
}

type LoggedHash = KvHash & { readonly revision: string };

/** Returns the hash that etcd computes at no further cost during a compaction, if the line reports one. */
export const compactionHashIn = (line: string): LoggedHash | null => hashIn(line, 'storing new hash', '');

/** Returns the member's own hash, if the line reports that the check at its start has found another one at a peer. */
export const refusedHashIn = (line: string): LoggedHash | null =>
  hashIn(line, 'found different hash values from remote peer', 'local-member-');

function hashIn(line: string, message: string, prefix: string): LoggedHash | null {
  const fields = line.includes(`"msg":"${message}"`) ? parseObject(line) : null;
  const [hash, revision, previous] = ['hash', 'revision', 'compact-revision'].map(
    (name) => fields?.[prefix + name],
  );
  if (!isCount(hash) || !isCount(revision)) return null;
  // Before the first compaction, etcd says -1.
  return { hash, revision: String(revision), compactRevision: String(isCount(previous) ? previous : 0) };
}

/** Returns the Raft index of the snapshot, if the line reports that the leader's database replaces the member's. */
export function snapshotIndexIn(line: string): string | null {
  const fields = line.includes('"msg":"applying snapshot"') ? parseObject(line) : null;
  const index = fields?.['incoming-leader-snapshot-index'];
  return isCount(index) ? String(index) : null;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0;

/** Tracks the log line that best explains why a process exited: the first fatal line, or else the last line. */
export interface ExitReasonTracker {
  add(line: string): void;
  /** Returns an empty string if the process logged nothing. */
  text(): string;
}

export function createExitReasonTracker(): ExitReasonTracker {
  let last = '';
  let fatal: string | null = null;
  return {
    add(line) {
      const entry = parseObject(line);
      const text = (entry === null ? line : textOf(entry)).slice(0, LOG_TEXT_MAX);
      if (text.trim() !== '') last = text;
      const isFatal = entry === null ? FATAL_LINE.test(line) : FATAL_LEVELS.includes(entry['level']);
      if (isFatal || reportsBadFlag(text)) fatal ??= text;
    },
    text: () => fatal ?? last,
  };
}

/** The fatal levels in etcd's JSON (zap) log lines. */
const FATAL_LEVELS: readonly unknown[] = ['dpanic', 'panic', 'fatal'];
/** Matches fatal errors printed by the Go runtime or by etcd before it has a logger. */
const FATAL_LINE = /^(panic:|fatal error:|runtime:|etcd: )/;

function textOf(entry: Readonly<Record<string, unknown>>): string {
  const error = typeof entry['error'] === 'string' ? `: ${entry['error']}` : '';
  return `${String(entry['msg'] ?? '')}${error}`;
}

/** Returns `null` if the line is not a JSON object. */
function parseObject(line: string): Readonly<Record<string, unknown>> | null {
  if (!line.startsWith('{')) return null;
  try {
    return JSON.parse(line) as Record<string, unknown>;
  } catch {
    return null;
  }
}
