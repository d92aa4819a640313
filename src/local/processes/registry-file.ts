import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import type { Registry } from '../master/state/registry.ts';
import { LocalMesosError } from './local-error.ts';

/** Stores the registry so that it survives a master failover. */
export interface RegistryStore {
  /** Gives this master exclusive write access. Returns the stored registry, or `null` if none exists. */
  takeOver(masterId: string): Registry | null;
  /** Saves the registry synchronously. Throws with code `registry-taken` if another master has taken over. */
  store(masterId: string, registry: Registry): void;
}

const REGISTRY_FILE = 'registry.json';

interface StoredRegistry {
  readonly writer: string;
  readonly registry: Registry | null;
}

/** Stores the registry in a directory shared by all masters. Real Mesos uses a replicated log instead. */
export function createRegistryFile(directory: string): RegistryStore {
  const path = join(directory, REGISTRY_FILE);
  mkdirSync(directory, { recursive: true });

  /** Replaces the file atomically by renaming. There is no fsync, so a machine crash can lose the write. */
  function write(content: StoredRegistry): void {
    const temporary = `${path}.${content.writer}`;
    writeFileSync(temporary, JSON.stringify(content), { mode: 0o600 });
    renameSync(temporary, path);
  }

  return {
    takeOver: (masterId) => {
      const registry = readRegistry(path)?.registry ?? null;
      write({ writer: masterId, registry });
      return registry;
    },
    store: (masterId, registry) => {
      const writer = readRegistry(path)?.writer;
      if (writer !== masterId) {
        const message = `master ${masterId} no longer owns the registry '${path}' (current owner: ${writer ?? 'none'})`;
        throw new LocalMesosError('registry-taken', message);
      }
      write({ writer: masterId, registry });
    },
  };
}

function readRegistry(path: string): StoredRegistry | null {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return null;
    throw error;
  }
  try {
    const stored = JSON.parse(text) as StoredRegistry;
    if (stored.registry === null || stored.registry.schemaVersion === 1) return stored;
  } catch {
    // Fall through to the error below.
  }
  const hint = 'delete the file (the masters will forget which agents are gone or unreachable)';
  throw new LocalMesosError(
    'checkpoint-unreadable',
    `'${path}' is not a valid agent registry for this version of etcd-mesos`,
    {
      hint,
    },
  );
}
