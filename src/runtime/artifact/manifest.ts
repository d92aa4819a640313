import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import type { Fingerprint } from '../machine/file-hash.ts';

/** The contents of a tarball's `MANIFEST.json`. */
export interface ArtifactManifest {
  readonly name: 'etcd-mesos';
  readonly version: string;
  /** The etcd-mesos build ID. */
  readonly build: string;
  /** The Node.js version, for example `v24.21.0`. */
  readonly node: string;
  /** The etcd version, for example `3.6.12`. */
  readonly etcd: string;
  /**
   * Whether the tarball may be unpacked onto the member's volume. Earlier releases omit this field. Their supervisors
   * reject a new volume that contains the unpacked files.
   */
  readonly runsFromVolume?: true;
  /** All files except the manifest itself, sorted by their path below the tarball's top-level directory. */
  readonly files: readonly (Fingerprint & { readonly path: string })[];
}

export interface ManifestSummary {
  /** The etcd-mesos version. */
  readonly version: string | undefined;
  readonly etcdVersion: string | null;
  /** See `ArtifactPin.filesSha256`. */
  readonly filesSha256: string | undefined;
}

export const textOf = (manifest: ArtifactManifest): string => `${JSON.stringify(manifest, null, 2)}\n`;

const MANIFEST_TIMEOUT_MS = 20_000;

/** Reads a tarball's manifest. The summary is empty if the manifest cannot be read. */
export async function readManifest(tarball: string): Promise<ManifestSummary> {
  const args = ['-xOf', tarball, '--occurrence=1', `${TARBALL_LAYOUT.directory}/${TARBALL_LAYOUT.manifest}`];
  try {
    const options = { timeout: MANIFEST_TIMEOUT_MS, maxBuffer: 4 * 1024 * 1024 };
    const { stdout } = await promisify(execFile)('tar', args, options);
    const { version, etcd, runsFromVolume } = JSON.parse(stdout) as Partial<ArtifactManifest>;
    return {
      version: typeof version === 'string' ? version : undefined,
      etcdVersion: typeof etcd === 'string' ? etcd : null,
      filesSha256: runsFromVolume === true ? filesSha256Of(stdout) : undefined,
    };
  } catch {
    return { version: undefined, etcdVersion: null, filesSha256: undefined };
  }
}

/** Calculates what `sha256sum -b FILES | sort | sha256sum` prints for all files of a tarball. */
export function filesSha256Of(manifestText: string): string {
  const { files } = JSON.parse(manifestText) as ArtifactManifest;
  const all = [...files, { path: TARBALL_LAYOUT.manifest, sha256: hash('sha256', manifestText) }];
  const lines = all.map(({ sha256, path }) => `${sha256} *${path}\n`);
  return hash('sha256', lines.toSorted().join(''));
}
