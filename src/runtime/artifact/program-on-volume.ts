import { readFileSync, realpathSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { ProcessError, type Processes } from '../../base/ports.ts';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { fileChunks, fingerprint } from '../machine/file-hash.ts';
import { StartError } from '../start-error.ts';
import type { ArtifactManifest } from './manifest.ts';

/* The supervisor's share in maintaining the unpacked tarball on its volume. The task's script does the rest. */

/** Whether `etcdBinary` belongs to the program on the volume. */
export function runsFromVolume(etcdBinary: string, volumePath: string): boolean {
  const onVolume = path.join(volumePath, TARBALL_LAYOUT.onVolume, TARBALL_LAYOUT.etcd);
  try {
    return realpathSync(etcdBinary) === realpathSync(onVolume);
  } catch {
    return false;
  }
}

/** Frees the space of a program that the member no longer uses, for example after an update to an image. */
export async function removeProgram(volumePath: string): Promise<void> {
  await rm(path.join(volumePath, TARBALL_LAYOUT.onVolume), { recursive: true, force: true });
}

/**
 * Verifies the etcd binary before every restart, because months may have passed since the task's script verified it.
 * @param onDamaged must end the task with the given error, so that the scheduler has the tarball downloaded again
 */
export function withEtcdVerified(
  processes: Processes,
  volumePath: string,
  onDamaged: (error: StartError) => void,
): Processes {
  const directory = path.join(volumePath, TARBALL_LAYOUT.onVolume);
  const binary = path.join(directory, TARBALL_LAYOUT.etcd);
  const { files } = JSON.parse(
    readFileSync(path.join(directory, TARBALL_LAYOUT.manifest), 'utf8'),
  ) as ArtifactManifest;
  const expected = files.find((file) => file.path === TARBALL_LAYOUT.etcd)?.sha256;
  let isRestart = false;
  return {
    start: async (spec) => {
      if (isRestart && (await fingerprint(fileChunks(binary)).catch(() => null))?.sha256 !== expected) {
        const message = `${binary} is missing or damaged`;
        const hint =
          'The next task downloads the tarball again. If this happens often, check the agent’s disk.';
        onDamaged(new StartError('program-damaged', message, { hint }));
        throw new ProcessError('start-failed', message);
      }
      isRestart = true;
      return await processes.start(spec);
    },
  };
}
