import { existsSync } from 'node:fs';
import path from 'node:path';
import { BUILD_ID, VERSION } from '../../base/build.ts';
import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import { artifactPath, type ServedArtifact } from '../../framework/api/api-artifact.ts';
import type { Artifact, ImageArtifact } from '../../framework/config.ts';
import { type ArtifactPin, readPin, tarballId, writePin } from '../../protocol/artifact-pin.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { withoutCredentials } from '../../protocol/uri-credentials.ts';
import { fileStream } from '../http/file-response.ts';
import { findExecutable } from '../machine/executables.ts';
import { fileChunks, fingerprint } from '../machine/file-hash.ts';
import { StartError } from '../start-error.ts';
import type { PlacedOptions } from '../state/sandbox.ts';
import { buildArtifact, streamedArtifact } from './artifact.ts';
import { type CachedTarball, cacheTarball, listTarballs } from './artifact-cache.ts';
import { type EtcdProgram, findEtcdProgram } from './etcd-program.ts';
import { type ManifestSummary, readManifest } from './manifest.ts';
import { keepPrivateUris } from './private-uris.ts';

/** The software that members run (Node.js, etcd-mesos and etcd), and where agents download it from. */
export interface MemberArtifact {
  readonly artifact: Artifact;
  /** The string that identifies this software in the cluster record (a serialized `ArtifactPin`). */
  readonly name: string;
  /** The version of etcd-mesos in this software. The scheduler cannot look into an image, or a tarball at a URI. */
  readonly release?: string | undefined;
  /** The tarballs that the scheduler serves: older ones, and the current one unless `--artifact-uri` is set. */
  readonly served: readonly ServedArtifact[];
  /** Maps the SHA-256 of each served tarball to its URI. */
  readonly kept: ReadonlyMap<string, string>;
  /** The current and earlier values of `--artifact-uri` that contain credentials. */
  readonly privateUris: readonly string[];
  readonly warnings: readonly string[];
}

/** Finds the local etcd binary for members to run. Returns `null` if members get their etcd from elsewhere. */
export async function findEtcdFor(options: SchedulerOptions): Promise<EtcdProgram | null> {
  if (options.artifactUri !== null || options.artifactFile !== null || isImageOnly(options)) return null;
  return await findEtcdProgram(options.etcdBinary ?? 'etcd');
}

/** Whether the image has its own etcd version. If so, members cannot fall back to a tarball with the local etcd. */
function isImageOnly({ artifactEtcdVersion, artifactUri, artifactFile }: SchedulerOptions): boolean {
  return artifactEtcdVersion !== null && artifactUri === null && artifactFile === null;
}

/**
 * Finds or builds the tarball that members download. Rejects with a {@link StartError} or an `ArtifactError`.
 * @param baseUrl the URL at which agents reach the scheduler's API
 */
export async function prepareMemberArtifact(
  options: PlacedOptions,
  etcd: EtcdProgram | null,
  baseUrl: string,
  signal?: AbortSignal,
): Promise<MemberArtifact> {
  const cacheDirectory = path.join(options.stateDir, 'artifacts');
  const uriOf = (name: string): string => baseUrl + artifactPath(name);
  const earlier = (await listTarballs(cacheDirectory)).map((file) =>
    servedFrom(path.basename(file.path), file),
  );
  const stored = await keepPrivateUris(options.artifactUri, options.isInSandbox ? null : cacheDirectory);
  const withEarlier = (
    current: Pick<MemberArtifact, 'artifact' | 'name' | 'release'>,
    own: readonly ServedArtifact[] = [],
    warnings: readonly string[] = [],
  ): MemberArtifact => {
    const served = [...own, ...earlier.filter(({ name }) => own.every((tarball) => tarball.name !== name))];
    // Reverse the list so that the current tarball wins if two tarballs have the same hash.
    const kept = new Map(served.toReversed().map(({ sha256, name }) => [sha256, uriOf(name)]));
    const { etcd: etcdVersion, filesSha256 } = readPin(current.name);
    const image = imageOf(options, etcdVersion);
    const name =
      image === null ? current.name : pinOf(image, { fallbackSha256: own[0]?.sha256, filesSha256 });
    return {
      ...current,
      name,
      release: image === null ? current.release : undefined,
      served,
      kept,
      privateUris: stored.uris,
      warnings: [...warnings, ...stored.warnings],
    };
  };
  const onlyImage = isImageOnly(options) ? imageOf(options, options.artifactEtcdVersion) : null;
  if (onlyImage !== null) return withEarlier({ artifact: onlyImage, name: pinOf(onlyImage) });
  if (options.artifact === 'checkout') return withEarlier(checkoutArtifact(etcd));
  const { artifactEtcdVersion, artifactUri: uri } = options;
  if (uri !== null && options.artifactSha256 !== null) {
    const sha256 = options.artifactSha256;
    const source = { from: 'uri', uri: withoutCredentials(uri) } as const;
    const pin = { id: tarballId(sha256), etcd: artifactEtcdVersion, source };
    return withEarlier({ artifact: { kind: 'uri', uri, sha256 }, name: writePin(pin) });
  }
  const tarball = await (options.artifactFile === null
    ? pack(options, etcd, { cacheDirectory, signal })
    : inspect(options.artifactFile));
  const { path: file, sha256, filesSha256 } = tarball;
  if (options.artifactSha256 !== null && options.artifactSha256 !== sha256) {
    throw new StartError(
      'artifact-unusable',
      `${file} has the SHA-256 ${sha256}, but --artifact-sha256 is ${options.artifactSha256}`,
      {
        hint: sentences`The tarball is damaged, or ${option('--artifact-sha256')} belongs to a different tarball.`,
      },
    );
  }
  const { warnings, ...copy } =
    options.artifactFile === null || options.isInSandbox
      ? { path: file, warnings: [] }
      : await copyToCache(tarball, cacheDirectory);
  const own = servedFrom(path.basename(file), { ...tarball, ...copy });
  const version = artifactEtcdVersion ?? tarball.etcdVersion;
  const pin = { id: tarballId(sha256), etcd: version, source: { from: 'scheduler' }, filesSha256 } as const;
  const current = {
    artifact: { kind: 'uri', uri: uriOf(own.name), sha256 },
    name: writePin(pin),
    release: tarball.version,
  } as const;
  return withEarlier(current, [own], warnings);
}

function imageOf(
  { artifactImage: image, containerizer }: SchedulerOptions,
  etcdVersion: string | null,
): ImageArtifact | null {
  return image === null ? null : { kind: 'image', image, containerizer, etcdVersion };
}

function pinOf(
  { image, containerizer, etcdVersion }: ImageArtifact,
  fallback: Pick<ArtifactPin, 'fallbackSha256' | 'filesSha256'> = {},
): string {
  return writePin({
    id: `image:${image}`,
    etcd: etcdVersion,
    source: { from: 'image', image, containerizer },
    ...fallback,
  });
}

/** Caches the tarball in case the operator changes the file. If that fails, returns the original and a warning. */
async function copyToCache(
  tarball: CachedTarball,
  cacheDirectory: string,
): Promise<{ readonly path: string; readonly warnings: readonly string[] }> {
  try {
    return { path: await cacheTarball(tarball, cacheDirectory), warnings: [] };
  } catch (error) {
    const reason = describeError(error);
    const warning =
      `the tarball ${tarball.path} could not be copied to ${cacheDirectory}: ${reason}. ` +
      'Do not move or delete the original, because the scheduler has no other copy';
    return { path: tarball.path, warnings: [warning] };
  }
}

/** With `open`, there is no file. */
type Tarball = CachedTarball & { readonly open?: ServedArtifact['open'] };

function servedFrom(name: string, { path: file, sizeBytes, sha256, open }: Tarball): ServedArtifact {
  return { name, sizeBytes, sha256, open: open ?? (() => fileStream(file)) };
}

function checkoutArtifact(etcd: EtcdProgram | null): Pick<MemberArtifact, 'artifact' | 'name' | 'release'> {
  const programs = { node: process.execPath, entry: programEntry(), etcdBinary: etcd?.path ?? 'etcd' };
  const name = writePin({
    id: `checkout:${VERSION}-${BUILD_ID}`,
    etcd: etcd?.version ?? null,
    source: { from: 'checkout', ...programs },
  });
  return { artifact: { kind: 'checkout', ...programs }, name, release: VERSION };
}

/** Returns the path of the etcd-mesos entry script. Works both in the source tree and in a build. */
export function programEntry(): string {
  const source = path.join(import.meta.dirname, '../../cli/main.ts');
  if (import.meta.filename.endsWith('.ts') && existsSync(source)) return source;
  return path.resolve(process.argv[1] ?? source);
}

async function pack(
  options: PlacedOptions,
  etcd: EtcdProgram | null,
  packing: { readonly cacheDirectory: string; readonly signal: AbortSignal | undefined },
): Promise<Tarball & ManifestSummary> {
  const sameFolder =
    etcd === null ? null : await findExecutable(path.join(path.dirname(etcd.path), 'etcdctl'));
  return await (options.isInSandbox ? streamedArtifact : buildArtifact)({
    ...packing,
    etcd: etcd?.path,
    etcdctl: options.etcdctlBinary ?? sameFolder ?? undefined,
  });
}

async function inspect(file: string): Promise<CachedTarball & ManifestSummary> {
  try {
    return { path: file, ...(await fingerprint(fileChunks(file))), ...(await readManifest(file)) };
  } catch (cause) {
    throw new StartError('artifact-unusable', `the tarball ${file} cannot be read: ${describeError(cause)}`, {
      cause,
      hint: sentences`Check ${option('--artifact-file')}.`,
    });
  }
}
