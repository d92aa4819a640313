import { constants, existsSync, readFileSync } from 'node:fs';
import { glob, mkdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { build } from 'esbuild';
import { type Zippable, zipSync } from 'fflate';
import { BUNDLE } from './bundle.ts';
import { listManualFiles } from './manual-files.ts';

const root = path.resolve(import.meta.dirname, '..');
const dist = path.join(root, 'dist');
const NODE = 'node-x86_64';
/** Leaves out the source maps, and the compile cache, which differs from build to build. */
const PROGRAM_FILES = ['package.json', 'bom.cdx.json', '{.,chunks}/*.{js,LEGAL.txt}'];

/** Readers apply an entry's permissions only if the entry was made on Unix. */
const MADE_ON_UNIX = 3;
/** A zip stores local time, so this gives the same bytes in every time zone. */
const FIXED_TIME = new Date(1980, 0, 1);

interface ZipEntry {
  readonly name: string;
  /** Unix permissions, such as 0o755. */
  readonly mode: number;
  readonly content: Buffer;
}

/** Packs the current content of dist/ as the `dcos etcd` subcommand for Linux x86-64. The zip is reproducible. */
export async function packDcosCli(zipFile: string): Promise<void> {
  const programFiles: string[] = [];
  for await (const file of glob(PROGRAM_FILES, { cwd: dist })) programFiles.push(file);
  await pack(zipFile, () => [
    entryOf('plugin.toml', 'src/cli/dcos/plugin.toml', 0o644),
    entryOf('bin/dcos-etcd', 'src/cli/dcos/launcher.sh', 0o755),
    ...programFiles.sort().map((file) => entryOf(`lib/${file}`, `dist/${file}`, 0o644)),
    ...listManualFiles(root).map((file) => entryOf(file, file, 0o644)),
  ]);
}

/** Packs the program `kubectl` as the `dcos kubectl` subcommand, likewise. */
export async function packKubectlCli(zipFile: string, kubectl: string): Promise<void> {
  const { outputFiles } = await build({
    ...BUNDLE,
    absWorkingDir: root,
    entryPoints: ['src/cli/dcos/kubectl-server.ts'],
    splitting: false,
    legalComments: 'inline',
    write: false,
  });
  await pack(zipFile, () => [
    entryOf('plugin.toml', 'src/cli/dcos/kubectl.toml', 0o644),
    entryOf('bin/dcos-kubectl', 'src/cli/dcos/kubectl.sh', 0o755),
    entryOf('lib/kubectl', kubectl, 0o755),
    {
      name: 'lib/kubectl-server.mjs',
      mode: 0o644,
      content: Buffer.concat(outputFiles.map(({ contents }) => contents)),
    },
    ...['node', 'packages'].map((name) => entryOf(`lib/${name}.LEGAL.txt`, `dist/${name}.LEGAL.txt`, 0o644)),
  ]);
}

/** Adds Node.js to the entries. */
async function pack(zipFile: string, own: () => readonly ZipEntry[]): Promise<void> {
  if (!existsSync(path.join(dist, NODE))) {
    throw new Error(`dist/${NODE} is missing. Run npm run build on a Linux x86-64 machine.`);
  }
  const entries = [
    ...own(),
    entryOf('LICENSE', 'LICENSE', 0o644),
    entryOf('lib/node', `dist/${NODE}`, 0o755),
    entryOf('lib/seccomp-shim', 'dist/seccomp-shim-x86_64', 0o755),
  ];
  await mkdir(path.dirname(zipFile), { recursive: true });
  await writeFile(zipFile, zipOf(entries));
}

function zipOf(entries: readonly ZipEntry[]): Uint8Array {
  const files: Zippable = {};
  for (const { name, mode, content } of entries)
    files[name] = [content, { attrs: (constants.S_IFREG | mode) << 16 }];

  return zipSync(files, { os: MADE_ON_UNIX, mtime: FIXED_TIME });
}

function entryOf(name: string, source: string, mode: number): ZipEntry {
  return { name, mode, content: readFileSync(path.resolve(root, source)) };
}
