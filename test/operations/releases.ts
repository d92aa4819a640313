import type { TestContext } from 'vitest';
import type { EtcdVersion } from '../../src/protocol/etcd-versions.ts';
import { skipUnless } from '../needs.ts';
import {
  acceptedEtcds,
  type EtcdBinary,
  installedEtcds,
  isAccepted,
  scenarioEtcd,
} from '../real-etcd/binaries.ts';

/** Finds an etcd 3.`minor` binary that the framework accepts. Skips the test if there is none. */
export function releaseOf(context: TestContext, minor: number): EtcdBinary {
  return findRelease(
    context,
    `no accepted etcd 3.${minor}`,
    (version) => version.minor === minor && isAccepted(version),
  );
}

/** Chooses the release for a scenario that needs at least etcd 3.`minorMin`. Skips the test if there is none. */
export function releaseFrom(context: TestContext, minorMin: number): EtcdBinary {
  const candidates = acceptedEtcds().filter(({ version }) => version.minor >= minorMin);
  skipUnless(context, candidates.length > 0, `etcd 3.${minorMin} or later`);
  return scenarioEtcd(candidates);
}

/**
 * Chooses releases of two consecutive minor versions. Skips the test if there are none.
 * @param canBeOlder which releases fit as the older one
 */
export function consecutiveReleases(
  context: TestContext,
  canBeOlder: (version: EtcdVersion) => boolean = () => true,
): readonly [older: EtcdBinary, newer: EtcdBinary] {
  const before = ({ version: { minor } }: EtcdBinary): EtcdBinary | undefined =>
    installedEtcds().find(
      ({ version }) => version.minor === minor - 1 && isAccepted(version) && canBeOlder(version),
    );
  const candidates = acceptedEtcds().filter(before);
  skipUnless(context, candidates.length > 0, 'two consecutive minor versions of etcd');
  const newer = scenarioEtcd(candidates);
  return [before(newer) as EtcdBinary, newer];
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
