import type { ReceivedTaskStatus } from '../../mesos/wire.ts';
import { exitStatusIn, TASK_EXIT } from '../../protocol/task-exit.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';
import { shortenDenial } from './denials.ts';
import { rowOf, SOURCES } from './task-states.ts';

/**
 * Interprets a status update. Returns `null` if it should be ignored. An unknown source counts as `SOURCE_MASTER`.
 * @param receivedAtMs the local arrival time, used because the sender's clock may differ from this machine's
 */
export function evidenceOf(status: ReceivedTaskStatus, receivedAtMs: number): TaskEvidence | null {
  const source = SOURCES.find((one) => one === status.source) ?? 'SOURCE_MASTER';
  const reason = status.reason ?? '';
  const agentId = status.agent_id?.value ?? null;
  const standing = rowOf(status.state, source, reason)?.standing ?? 'ignored';
  switch (standing) {
    case 'ignored':
      return null;
    case 'alive':
      return { kind: 'alive', state: status.state, agentId, healthy: status.healthy ?? null };
    case 'unreachable':
      return { kind: 'unreachable', state: status.state, agentId };
    case 'ended':
    case 'asserted':
    case 'never-ran': {
      const text = status.message ?? '';
      const message = standing === 'never-ran' ? shortenDenial(text) : explainExitCode(text);
      return {
        kind: 'over',
        end: { standing, state: status.state, source, reason, message, atMs: receivedAtMs },
        agentId,
      };
    }
  }
}

/** Exit codes of a member's task; see `docs/reference/exit-codes.md`. */
const EXIT_REASONS: ReadonlyMap<number, string> = new Map([
  [TASK_EXIT.badLaunch, 'the launch configuration is invalid'],
  [TASK_EXIT.portInUse, 'a reserved port is already in use'],
  [
    TASK_EXIT.etcdUnusable,
    'etcd or setpriv is missing on the agent, fails to run, or has an unsupported or unexpected version',
  ],
  [TASK_EXIT.wrongChecksum, 'the downloaded tarball has the wrong checksum'],
  [TASK_EXIT.needsDownload, 'the volume has no usable copy of the program, so the next task downloads it'],
  [TASK_EXIT.cannotUnpack, 'the tarball could not be unpacked, probably because the agent’s disk is full'],
  [TASK_EXIT.fewOpenFiles, 'the agent’s limit of open files is too low for etcd'],
  [
    TASK_EXIT.noOwnUser,
    'the member cannot take a user ID of its own. For that the agent must run as root, have setpriv, and let all ' +
      'users enter its work directory. Otherwise name a user of the agents in the option user',
  ],
  [
    TASK_EXIT.cannotExecute,
    'the program cannot be executed, probably because the agent’s work directory is mounted noexec',
  ],
  [TASK_EXIT.notFound, 'a program or a shared library is missing on the agent'],
]);

/** Appends an explanation of the exit code, because Mesos reports only the number. */
function explainExitCode(message: string): string {
  const explanation = EXIT_REASONS.get(exitStatusIn(message) ?? 0);
  return explanation === undefined
    ? message
    : `${message}: ${explanation}; see the task’s stderr for details`;
}

/**
 * Merges a status update into the known state of a task. Updates after the task's exit are ignored. A task that has
 * already run is never marked `never-ran`, even if Mesos later reports that its launch was rejected.
 */
export function mergeEvidence(before: TaskEvidence | undefined, next: TaskEvidence): TaskEvidence {
  if (before === undefined) return next;
  if (before.kind === 'over' && before.end.standing === 'ended') return before;
  if (next.kind === 'alive' && before.kind === 'alive')
    return { ...before, ...next, healthy: next.healthy ?? before.healthy };
  if (next.kind === 'over' && next.end.standing === 'never-ran' && hasRun(before)) {
    // Ignore these errors. They mean that Mesos rejected a duplicate launch, which does not affect the original task.
    if (next.end.state === 'TASK_ERROR' || next.end.reason === 'REASON_INVALID_OFFERS') return before;
    return { ...next, end: { ...next.end, standing: 'asserted' } };
  }
  if (before.kind === 'over' && before.end.standing === 'never-ran' && next.kind === 'over') return before;
  return next;
}

function hasRun(evidence: TaskEvidence): boolean {
  return evidence.kind === 'unreachable' || (evidence.kind === 'alive' && evidence.state !== 'TASK_STAGING');
}
