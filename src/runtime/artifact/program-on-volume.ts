import { readFileSync, realpathSync } from 'node:fs';
import { access, constants, rm } from 'node:fs/promises';
import path from 'node:path';
import { ProcessError, type Processes } from '../../base/ports.ts';
import { EtcdBinaryError } from '../../protocol/etcd-versions.ts';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { fileChunks, fingerprint } from '../machine/file-hash.ts';
import type { ArtifactManifest } from './manifest.ts';

/* The task's script unpacks the tarball onto the member's volume. The supervisor verifies or removes these files. */

/**
 * The script verifies the etcd binary just before the supervisor starts. If etcd's first start follows within this
 * time, the binary is not verified again.
 */
const VERIFIED_FOR_S = 10;

/** Whether `etcdBinary` is the binary that was unpacked onto the volume. */
export function runsFromVolume(etcdBinary: string, volumePath: string): boolean {
  const onVolume = path.join(volumePath, TARBALL_LAYOUT.onVolume, TARBALL_LAYOUT.etcd);
  try {
    return realpathSync(etcdBinary) === realpathSync(onVolume);
  } catch {
    return false;
  }
}

/** Deletes the unpacked tarball once it is unused, for example because the member has switched to an image. */
export async function removeProgram(volumePath: string): Promise<void> {
  await rm(path.join(volumePath, TARBALL_LAYOUT.onVolume), { recursive: true, force: true });
}

/**
 * Verifies the etcd binary before every restart, because months may have passed since the task's script verified it.
 * @param onDamaged must end the task with the given error, so that a new task downloads the tarball
 */
export function withEtcdVerified(
  processes: Processes,
  volumePath: string,
  onDamaged: (error: EtcdBinaryError) => void,
): Processes {
  const directory = path.join(volumePath, TARBALL_LAYOUT.onVolume);
  const binary = path.join(directory, TARBALL_LAYOUT.etcd);
  const { files } = JSON.parse(
    readFileSync(path.join(directory, TARBALL_LAYOUT.manifest), 'utf8'),
  ) as ArtifactManifest;
  const expected = files.find((file) => file.path === TARBALL_LAYOUT.etcd)?.sha256;
  const isIntact = async (): Promise<boolean> => {
    await access(binary, constants.X_OK);
    return (await fingerprint(fileChunks(binary))).sha256 === expected;
  };
  let isRestart = false;
  return {
    start: async (spec) => {
      const isDue = isRestart || process.uptime() > VERIFIED_FOR_S;
      if (isDue && !(await isIntact().catch(() => false))) {
        const message = `${binary} is missing or damaged`;
        const hint = 'A new task downloads the tarball again. If this happens often, check the agent’s disk.';
        onDamaged(new EtcdBinaryError('not-run', message, { hint }));
        throw new ProcessError('start-failed', message);
      }
      isRestart = true;
      return await processes.start(spec);
    },
  };
}
