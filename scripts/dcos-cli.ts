import { existsSync } from 'node:fs';
import { glob, mkdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { type ZipEntry, zipOf } from './zip.ts';

const root = path.resolve(import.meta.dirname, '..');
const dist = path.join(root, 'dist');
const NODE = 'node-x86_64';
/** Leaves out the source maps, and the compile cache, which differs from build to build. */
const PROGRAM_FILES = ['package.json', '{.,chunks}/*.{js,LEGAL.txt}'];

/** Packs the current content of dist/ as the `dcos etcd` subcommand for Linux x86-64. The zip is reproducible. */
export async function packDcosCli(zipFile: string): Promise<void> {
  if (!existsSync(path.join(dist, NODE))) {
    throw new Error(`dist/${NODE} is missing. Run npm run build on a Linux x86-64 machine.`);
  }
  const programFiles: string[] = [];
  for await (const file of glob(PROGRAM_FILES, { cwd: dist })) programFiles.push(file);
  const entries = await Promise.all([
    entryOf('plugin.toml', 'src/cli/dcos/plugin.toml', 0o644),
    entryOf('LICENSE', 'LICENSE', 0o644),
    entryOf('bin/dcos-etcd', 'src/cli/dcos/launcher.sh', 0o755),
    entryOf('lib/node', `dist/${NODE}`, 0o755),
    entryOf('lib/seccomp-shim', 'dist/seccomp-shim-x86_64', 0o755),
    ...programFiles.sort().map((file) => entryOf(`lib/${file}`, `dist/${file}`, 0o644)),
  ]);
  await mkdir(path.dirname(zipFile), { recursive: true });
  await writeFile(zipFile, await zipOf(entries));
}

async function entryOf(name: string, source: string, mode: number): Promise<ZipEntry> {
  return { name, mode, content: await readFile(path.join(root, source)) };
}
