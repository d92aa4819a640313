import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'vitest';
import { type EtcdVersion, judgeVersion, parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';

export interface EtcdBinary {
  readonly path: string;
  readonly version: EtcdVersion;
}

const CACHE = join(import.meta.dirname, '..', '..', '.cache', 'etcd');

/**
 * Finds one etcd binary per version by searching ETCD_BINARIES (colon-separated), the subdirectories of `.cache/etcd`,
 * and PATH.
 */
export function installedEtcds(): readonly EtcdBinary[] {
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

/** Returns the first accepted release of each minor version. The others serve only the tests that ask for them. */
export function etcdBinaries(): readonly EtcdBinary[] {
  const accepted = installedEtcds().filter(({ version }) => isAccepted(version));
  const binaries = accepted.filter(
    (binary) => binary === accepted.find(({ version }) => version.minor === binary.version.minor),
  );
  console.log(`etcd versions found: ${binaries.map((binary) => binary.version.text).join(', ') || 'none'}`);
  // Callers define their tests per binary. If there is no binary, a skipped test explains why nothing ran.
  if (binaries.length === 0) test.skip('no etcd found in PATH, ETCD_BINARIES or .cache/etcd');
  return binaries;
}

/** Returns the snapshot restore tool (etcdutl or etcdctl) next to the etcd binary, or `null` if it is missing. */
export function restoreProgram({ path, version }: EtcdBinary): string | null {
  const program = join(dirname(path), version.minor >= 5 ? 'etcdutl' : 'etcdctl');
  return existsSync(program) ? program : null;
}
