import type { TestContext } from 'vitest';
import type { EtcdVersion } from '../../src/protocol/etcd-versions.ts';
import { type EtcdBinary, installedEtcds, isAccepted } from '../real-etcd/binaries.ts';

/** Finds an etcd 3.`minor` binary that the framework accepts. Skips the test if there is none. */
export function releaseOf(context: TestContext, minor: number, patchMin = 0): EtcdBinary {
  const skipReason = `no accepted etcd 3.${minor}${patchMin === 0 ? '' : ` (3.${minor}.${patchMin} or later)`}`;
  return findRelease(context, skipReason, (version) => {
    return version.minor === minor && version.patch >= patchMin && isAccepted(version);
  });
}

/** Finds an etcd 3.`minor` binary that the framework rejects as defective. Skips the test if there is none. */
export function refusedReleaseOf(context: TestContext, minor: number): EtcdBinary {
  const skipReason = `no etcd 3.${minor} with a known defect`;
  return findRelease(context, skipReason, (version) => version.minor === minor && !isAccepted(version));
}

function findRelease(
  context: TestContext,
  skipReason: string,
  isWanted: (version: EtcdVersion) => boolean,
): EtcdBinary {
  const release = installedEtcds().find(({ version }) => isWanted(version));
  if (release !== undefined) return release;
  console.log(`tests are skipped: ${skipReason} in PATH, ETCD_BINARIES or .cache/etcd`);
  return context.skip(skipReason);
}
