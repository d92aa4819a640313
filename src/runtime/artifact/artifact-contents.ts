import { execFile } from 'node:child_process';
import { access, constants, glob, readFile, stat } from 'node:fs/promises';
import { machine } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { BUILD_ID } from '../../base/build.ts';
import { CodedError } from '../../base/errors.ts';
import { judgeVersion, parseEtcdVersion } from '../../protocol/etcd-versions.ts';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { describeMissing, findExecutable } from '../machine/executables.ts';
import { fileChunks } from '../machine/file-hash.ts';
import type { ArtifactManifest } from './manifest.ts';
import { SECCOMP_SHIMS } from './seccomp-shim.ts';
import { strippedBinary } from './stripped-binary.ts';
import type { TarFile } from './tar-stream.ts';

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
  /** The tarball cannot be written, for example because the disk is full. */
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
  readonly versions: Omit<ArtifactManifest, 'files'>;
  /** Sorted by path. If a file has changed since this list was built, reading the file throws. */
  readonly files: readonly TarFile[];
}

const PROGRAM_TIMEOUT_MS = 20_000;
/** The files to pack from the build directory. This omits source maps and the machine-specific compile cache. */
const CODE_FILES = ['etcd-mesos.js', 'package.json', 'chunks/*.js', '**/*.LEGAL.txt'];

/**
 * Finds the programs and checks their versions. Rejects with an {@link ArtifactError} or an
 * `EtcdBinaryError`.
 */
export async function readContents(parts: ArtifactParts): Promise<ArtifactContents> {
  const [node, etcd, etcdctl] = await Promise.all([
    locate('node', parts.node ?? process.execPath),
    locate('etcd', parts.etcd ?? 'etcd'),
    locate('etcdctl', parts.etcdctl ?? 'etcdctl'),
  ]);
  const code = parts.code ?? ownBuildDirectory();
  const build = await readBuild(code);
  const sources = new Map<string, string>([
    [TARBALL_LAYOUT.etcd, etcd],
    ['bin/etcdctl', etcdctl],
    [TARBALL_LAYOUT.node, node],
  ]);
  for await (const file of glob(CODE_FILES, { cwd: code })) sources.set(`lib/${file}`, path.join(code, file));
  const [nodeVersion, etcdVersion, files] = await Promise.all([
    checkNode(node),
    checkEtcd(etcd),
    Promise.all([...sources].map(([name, source]) => sourceFile(name, source))),
    run(etcdctl, ['version']),
  ]);
  return {
    versions: { name: 'etcd-mesos', ...build, node: nodeVersion, etcd: etcdVersion, runsFromVolume: true },
    files: [...files, ...shimFiles()].toSorted((left, right) => (left.path < right.path ? -1 : 1)),
  };
}

function shimFiles(): readonly TarFile[] {
  const shim = SECCOMP_SHIMS.get(machine());
  if (shim === undefined) return [];
  return [{ path: TARBALL_LAYOUT.shim, isExecutable: true, sizeBytes: shim.length, read: () => [shim] }];
}

async function sourceFile(name: string, source: string): Promise<TarFile> {
  const before = await stat(source);
  const stripped = name === TARBALL_LAYOUT.node ? await strippedBinary(source) : null;
  return {
    path: name,
    isExecutable: name.startsWith('bin/'),
    sizeBytes: stripped?.sizeBytes ?? before.size,
    async *read() {
      yield* stripped?.read() ?? fileChunks(source);
      const { ino, size, mtimeMs } = await stat(source);
      if (ino === before.ino && size === before.size && mtimeMs === before.mtimeMs) return;
      throw new ArtifactError('changed', `${source} changed while it was being packed`, {
        hint: 'Try again.',
      });
    },
  };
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
  const [version, isShared] =
    node === process.execPath
      ? [process.version, Boolean((process.config.variables as { node_shared?: boolean }).node_shared)]
      : (JSON.parse(await run(node, ['-p', script])) as [string, boolean]);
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
    // Use an empty environment, because this machine's environment variables are not set on the agents.
    const options = { env: {}, timeout: PROGRAM_TIMEOUT_MS, maxBuffer: 64 * 1024 };
    return (await promisify(execFile)(program, args, options)).stdout;
  } catch (cause) {
    throw new ArtifactError('program-unsuitable', `${program} ${args.join(' ')} failed`, {
      cause,
      hint: 'This machine and the agents must have the same CPU architecture, because the program runs on both.',
    });
  }
}
