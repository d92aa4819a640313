import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'vitest';
import { type EtcdVersion, judgeVersion, parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';
import { USUAL_ETCD } from '../suites.ts';

export interface EtcdBinary {
  readonly path: string;
  readonly version: EtcdVersion;
}

const ROOT = join(import.meta.dirname, '../..');
const CACHE = join(ROOT, '.cache/etcd');

/**
 * Finds one etcd binary per version by searching ETCD_BINARIES (colon-separated), the subdirectories of `.cache/etcd`,
 * and PATH.
 */
export const installedEtcds = (): readonly EtcdBinary[] => (installed ??= findEtcds());
let installed: readonly EtcdBinary[] | undefined;

function findEtcds(): readonly EtcdBinary[] {
  const named = (process.env['ETCD_BINARIES'] ?? '').split(':').filter((path) => path !== '');
  const cached = existsSync(CACHE) ? readdirSync(CACHE).map((name) => join(CACHE, name, 'etcd')) : [];
  const system = (process.env['PATH'] ?? '').split(':').map((folder) => join(folder, 'etcd'));
  const found = new Map<string, EtcdBinary>();
  for (const path of [...named, ...cached, ...system].filter((candidate) => existsSync(candidate))) {
    const version = parseEtcdVersion(execFileSync(path, ['--version'], { encoding: 'utf8' }));
    if (!found.has(version.text)) found.set(version.text, { path, version });
  }
  return [...found.values()];
}

export const isAccepted = (version: EtcdVersion): boolean => judgeVersion(version).refusal === null;

/** Returns the first accepted release of each minor version, oldest first. The others serve tests that ask for them. */
export function acceptedEtcds(): readonly EtcdBinary[] {
  const accepted = installedEtcds().filter(({ version }) => isAccepted(version));
  return accepted
    .filter((binary) => binary === accepted.find(({ version }) => version.minor === binary.version.minor))
    .toSorted((one, other) => one.version.minor - other.version.minor);
}

/** The releases for tests of etcd's formats and clients, which run with each of them, or with that of TEST_ETCD. */
export function etcdBinaries(): readonly EtcdBinary[] {
  const accepted = acceptedEtcds();
  const binaries = process.env['TEST_ETCD'] && accepted.length > 0 ? [scenarioEtcd()] : accepted;
  console.log(`etcd versions found: ${binaries.map((binary) => binary.version.text).join(', ') || 'none'}`);
  // Callers define their tests per binary. If there is no binary, a skipped test explains why nothing ran.
  if (binaries.length === 0) test.skip('no etcd found in PATH, ETCD_BINARIES or .cache/etcd');
  return binaries;
}

/**
 * Chooses the one release with which a scenario runs: the version in TEST_ETCD or the usual one, or the nearest candidate.
 * @param candidates oldest first
 */
export function scenarioEtcd(candidates = acceptedEtcds()): EtcdBinary {
  const wanted = process.env['TEST_ETCD'] || USUAL_ETCD;
  const minor = Number(/^3\.(\d+)$/.exec(wanted)?.[1]);
  if (Number.isNaN(minor)) throw new Error(`TEST_ETCD must be a version such as 3.6, not ${wanted}`);
  const chosen = candidates.find(({ version }) => version.minor >= minor) ?? candidates.at(-1);
  if (chosen === undefined) throw new Error('no etcd found in PATH, ETCD_BINARIES or .cache/etcd');
  console.log(`the scenario uses etcd ${chosen.version.text}; again: TEST_ETCD=3.${chosen.version.minor}`);
  return chosen;
}

/** Returns the snapshot restore tool (etcdutl or etcdctl) next to the etcd binary, or `null` if it is missing. */
export function restoreProgram({ path, version }: EtcdBinary): string | null {
  const program = join(dirname(path), version.minor >= 5 ? 'etcdutl' : 'etcdctl');
  return existsSync(program) ? program : null;
}
