import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import type { AgentCheckpoint } from '../agent/agent-checkpoint.ts';
import { ownerOf, writeOwner } from '../containers/process-table.ts';
import { LocalMesosError } from './local-error.ts';

const CHECKPOINT_FILE = 'agent.json';
const IDENTITY_FILE = 'agent-process.json';

export interface StoredAgent {
  readonly checkpoint: AgentCheckpoint;
  /** How many events the agent had handled when it saved the checkpoint, keyed by container ID. */
  readonly taken: Readonly<Record<string, number>>;
}

/** Returns `null` if there is no checkpoint yet. Throws with code `checkpoint-unreadable` if the file is invalid. */
export function readStoredAgent(workDirectory: string): StoredAgent | null {
  const path = join(workDirectory, CHECKPOINT_FILE);
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return null;
    throw error;
  }
  const hint = 'use an empty work directory (the agent will get a new ID and lose its tasks)';
  let stored: StoredAgent;
  try {
    stored = JSON.parse(text) as StoredAgent;
  } catch (cause) {
    throw new LocalMesosError('checkpoint-unreadable', `'${path}' is not a valid agent checkpoint`, {
      cause,
      hint,
    });
  }
  const version: unknown = (stored as { checkpoint?: { schemaVersion?: unknown } }).checkpoint?.schemaVersion;
  if (version === 1) return stored;
  const message = `'${path}' has schema version ${String(version)}, but this build supports only version 1`;
  throw new LocalMesosError('checkpoint-unreadable', message, { hint });
}

/** Replaces the file atomically by renaming. There is no fsync, so a machine crash can lose the write. */
export function storeAgent(workDirectory: string, stored: StoredAgent): void {
  const path = join(workDirectory, CHECKPOINT_FILE);
  writeFileSync(`${path}.new`, JSON.stringify(stored), { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

/** Creates the work directory and locks it, so that a second agent cannot consume this agent's container events. */
export function claimDirectory(workDirectory: string): void {
  mkdirSync(workDirectory, { recursive: true });
  const path = join(workDirectory, IDENTITY_FILE);
  const other = ownerOf(path);
  if (other !== null && other.pid !== process.pid) {
    const message = `another agent (pid ${other.pid}) is already using '${workDirectory}'`;
    const hint = 'stop the other agent, or use a different --work-dir';
    throw new LocalMesosError('work-directory-in-use', message, { hint });
  }
  writeOwner(path);
}
