import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { access, constants, glob, readFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { BUILD_ID } from '../../base/build.ts';
import { CodedError } from '../../base/errors.ts';
import { judgeVersion, parseEtcdVersion } from '../../protocol/etcd-versions.ts';
import { describeMissing, findExecutable } from '../machine/executables.ts';

/** A failure to build the tarball. */
export class ArtifactError extends CodedError<
  /** etcd-mesos has not been built. */
  | 'code-missing'
  /** node, etcd or etcdctl is missing or not executable. */
  | 'program-missing'
  /** The node, etcd or etcdctl binary does not work on this machine, or would not work on an agent. */
  | 'program-unsuitable'
  /** A file changed while it was being packed. */
  | 'changed'
  /** tar failed, or the disk is full. */
  | 'pack-failed'
> {}

/** The programs to put in the tarball. */
export interface ArtifactParts {
  /** A statically linked Node.js binary. Defaults to the binary that runs this process. */
  readonly node?: string | undefined;
  /** The path of the etcd binary, or a command name to look up in PATH. Defaults to `etcd`. */
  readonly etcd?: string | undefined;
  /** The path of the etcdctl binary, or a command name to look up in PATH. Defaults to `etcdctl`. */
  readonly etcdctl?: string | undefined;
  /** The directory that `npm run build` creates. Defaults to the dist/ directory of this installation. */
  readonly code?: string | undefined;
}

/** The files that go into a tarball. Packing the same files always produces the same bytes. */
export interface ArtifactContents {
  readonly manifest: ArtifactManifest;
  /** Maps each path under the tarball's top-level directory to the source file on this machine. */
  readonly sources: ReadonlyMap<string, string>;
}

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
  /** All files except the manifest itself, sorted by path. */
  readonly files: readonly ArtifactFile[];
}
export interface ArtifactFile {
  /** Relative to the tarball's top-level directory. */
  readonly path: string;
  readonly sizeBytes: number;
  /** Lower-case hex. */
  readonly sha256: string;
}

const PROGRAM_TIMEOUT_MS = 20_000;
/** The build files to pack. Source maps are omitted, and so is the compile cache, which is machine-specific. */
const CODE_FILES = ['etcd-mesos.js', 'package.json', 'chunks/*.js', '**/*.LEGAL.txt'];

/**
 * Finds the programs, checks their versions and hashes all files. Rejects with an {@link ArtifactError} or an
 * `EtcdBinaryError`.
 */
export async function readContents(parts: ArtifactParts): Promise<ArtifactContents> {
  const [node, etcd, etcdctl] = await Promise.all([
    locate('node', parts.node ?? process.execPath),
    locate('etcd', parts.etcd ?? 'etcd'),
    locate('etcdctl', parts.etcdctl ?? 'etcdctl'),
  ]);
  const code = parts.code ?? ownBuildDirectory();
  const [build, nodeVersion, etcdVersion] = await Promise.all([
    readBuild(code),
    checkNode(node),
    checkEtcd(etcd),
    run(etcdctl, ['version']),
  ]);
  const sources = new Map([
    ['bin/etcd', etcd],
    ['bin/etcdctl', etcdctl],
    ['bin/node', node],
  ]);
  for await (const file of glob(CODE_FILES, { cwd: code })) sources.set(`lib/${file}`, path.join(code, file));
  const files: ArtifactFile[] = [];
  for (const file of [...sources.keys()].sort()) {
    files.push({ path: file, ...(await fingerprint(sources.get(file) ?? '')) });
  }
  return {
    manifest: { name: 'etcd-mesos', ...build, node: nodeVersion, etcd: etcdVersion, files },
    sources,
  };
}

export async function fingerprint(file: string): Promise<{ sizeBytes: number; sha256: string }> {
  const hash = createHash('sha256');
  let sizeBytes = 0;
  for await (const chunk of createReadStream(file, { highWaterMark: 1024 * 1024 }) as AsyncIterable<Buffer>) {
    hash.update(chunk);
    sizeBytes += chunk.byteLength;
  }
  return { sizeBytes, sha256: hash.digest('hex') };
}

/** Returns the dist/ directory. In a build, this code runs from either dist/ or dist/chunks/. */
function ownBuildDirectory(): string {
  if (BUILD_ID === 'source') return path.resolve(import.meta.dirname, '../../../dist');
  const here = import.meta.dirname;
  return path.basename(here) === 'chunks' ? path.dirname(here) : here;
}

async function readBuild(code: string): Promise<{ version: string; build: string }> {
  try {
    await access(path.join(code, 'etcd-mesos.js'), constants.R_OK);
    const parsed: unknown = JSON.parse(await readFile(path.join(code, 'package.json'), 'utf8'));
    const { version, build } = parsed as { version: string; build: string };
    return { version, build };
  } catch (cause) {
    throw new ArtifactError('code-missing', `${code} does not contain a build of etcd-mesos`, {
      cause,
      hint: 'Run `npm run build` first.',
    });
  }
}

async function locate(name: string, given: string): Promise<string> {
  const found = await findExecutable(given, constants.R_OK | constants.X_OK);
  if (found !== null) return found;
  throw new ArtifactError('program-missing', `${name}: ${describeMissing(given)}`, {
    hint: `Install ${name}, or set its path.`,
  });
}

/** Rejects a Node.js binary that is too old or needs a shared libnode, which agents may not have. */
async function checkNode(node: string): Promise<string> {
  const script = 'JSON.stringify([process.version, Boolean(process.config.variables.node_shared)])';
  const [version, isShared] = JSON.parse(await run(node, ['-p', script])) as [string, boolean];
  const [major = 0, minor = 0] = version.slice(1).split('.').map(Number);
  const problem = isShared
    ? 'needs the shared library libnode'
    : major < 22 || (major === 22 && minor < 22)
      ? `is ${version}, older than 22.22`
      : null;
  if (problem === null) return version;
  throw new ArtifactError('program-unsuitable', `node: ${node} ${problem}`, {
    hint: 'Use the etcd-mesos command installed by npm. It includes a Node.js binary that works on agents.',
  });
}

async function checkEtcd(etcd: string): Promise<string> {
  const version = parseEtcdVersion(await run(etcd, ['--version']));
  const { unsupported } = judgeVersion(version);
  if (unsupported === null) return version.text;
  throw new ArtifactError('program-unsuitable', `etcd: ${etcd}: ${unsupported}`, {
    hint: 'Use a newer etcd.',
  });
}

async function run(program: string, args: readonly string[]): Promise<string> {
  try {
    // Use an empty environment, because the program must also work on an agent, which lacks the local variables.
    const options = { env: {}, timeout: PROGRAM_TIMEOUT_MS, maxBuffer: 64 * 1024 };
    return (await promisify(execFile)(program, args, options)).stdout;
  } catch (cause) {
    throw new ArtifactError('program-unsuitable', `${program} ${args.join(' ')} failed`, {
      cause,
      hint: 'This machine and the agents must have the same CPU architecture, because the program runs on both.',
    });
  }
}
