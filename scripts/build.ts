import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmod, constants, copyFile, glob, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { machine } from 'node:os';
import path from 'node:path';
import { type BuildOptions, build, type Metafile, type Plugin } from 'esbuild';
import { VERSION } from '../src/base/build.ts';
import { SECCOMP_SHIMS } from '../src/runtime/artifact/seccomp-shim.ts';
import { BUNDLE } from './bundle.ts';
import { writeBom } from './bundle-bom.ts';
import { bundledLicenses } from './bundle-licenses.ts';

/*
 * Bundles src/ into dist/: `etcd-mesos.js` with chunks for the commands, source maps, Node.js, the seccomp shims
 * and the launcher `etcd-mesos`. dist/ needs no node_modules, so that it also runs in a sandbox and in an image.
 *
 *     node scripts/build.ts [--force]      does nothing if dist/ was built from these sources, unless --force is given
 */

const root = path.resolve(import.meta.dirname, '..');
const outputDirectory = path.join(root, 'dist');
/** Build to a temporary folder first, so that a failed build does not change dist/. */
const freshDirectory = path.join(root, `.cache/dist-${process.pid}`);

/** The program that an installed package adds to PATH. */
const LAUNCHER = 'src/cli/launcher.sh';
/** The files that determine the content of dist/. */
const SOURCES = [
  'src/**/*.{ts,json}',
  LAUNCHER,
  'package-lock.json',
  'scripts/build.ts',
  'scripts/bundle*.ts',
];

const ENTRY = 'src/cli/etcd-mesos.ts';
/** The entry imports one of two programs, which are bundled separately. */
const separatePrograms: Plugin = {
  name: 'separate-programs',
  setup(bundler) {
    bundler.onResolve({ filter: /^\.\/(main|supervisor)\.ts$/ }, ({ path: file, importer }) =>
      importer === path.join(root, ENTRY)
        ? { path: `./chunks/${path.basename(file, '.ts')}.js`, external: true }
        : null,
    );
  },
};
/** Code that is shared with the commands gets split into many small chunks, and each of them slows down the start. */
const BUNDLES: readonly BuildOptions[] = [
  {
    entryPoints: { 'etcd-mesos': ENTRY, 'health-check': 'src/cli/health-check.ts' },
    splitting: false,
    plugins: [...BUNDLE.plugins, separatePrograms],
  },
  { entryPoints: { 'chunks/main': 'src/cli/main.ts' }, chunkNames: 'chunks/[name]-[hash]' },
  {
    entryPoints: { 'chunks/supervisor': 'src/cli/supervisor.ts' },
    chunkNames: 'chunks/supervisor-[name]-[hash]',
    minifyWhitespace: true,
    lineLimit: 200,
  },
];

const id = await buildId();
const isCurrent = (await readBuildId()) === id && !process.argv.includes('--force');
process.stdout.write(`etcd-mesos ${VERSION} build ${id}${isCurrent ? ' is up to date' : ''}\n`);
if (!isCurrent) {
  try {
    await bundle();
  } catch (error) {
    // esbuild has already printed its own errors.
    if (!(error instanceof Error && 'errors' in error)) process.stderr.write(`${String(error)}\n`);
    process.exit(1);
  }
  precompileScheduler();
}

async function bundle(): Promise<void> {
  const bundles: Metafile[] = [];
  for (const options of BUNDLES) {
    const { metafile } = await build({
      ...BUNDLE,
      ...options,
      absWorkingDir: root,
      outdir: freshDirectory,
      metafile: true,
      sourcemap: true,
      sourcesContent: false,
      define: { __ETCD_MESOS_BUILD__: JSON.stringify(id) },
    });
    bundles.push(metafile);
  }
  const inputs = bundles.flatMap((metafile) => Object.keys(metafile.inputs));
  const licenses = await bundledLicenses(root, inputs);
  await writeFile(path.join(freshDirectory, 'packages.LEGAL.txt'), licenses);
  const launcher = path.join(freshDirectory, 'etcd-mesos');
  await copyFile(path.join(root, LAUNCHER), launcher);
  for (const program of [launcher, `${launcher}.js`]) await chmod(program, 0o755);
  for (const [name, shim] of SECCOMP_SHIMS) {
    await writeFile(path.join(freshDirectory, `seccomp-shim-${name}`), shim, { mode: 0o755 });
  }
  await writeBom(root, freshDirectory, bundles, await packNode());
  await writeFile(
    path.join(freshDirectory, 'package.json'),
    `${JSON.stringify({ name: 'etcd-mesos', version: VERSION, build: id, type: 'module' })}\n`,
  );
  await rm(outputDirectory, { recursive: true, force: true });
  await rename(freshDirectory, outputDirectory);
}

/**
 * Copies the Node.js binary and its license from node_modules to dist/. The image's build installs neither.
 * @returns the binary's path, if it was copied
 */
async function packNode(): Promise<readonly string[]> {
  const installed = path.join(root, 'node_modules/node');
  const packed = path.join(freshDirectory, `node-${machine()}`);
  for await (const licence of glob('node_modules/node-*/LICENSE', { cwd: installed })) {
    await copyFile(path.join(installed, 'bin/node'), packed, constants.COPYFILE_FICLONE);
    await copyFile(path.join(installed, licence), path.join(freshDirectory, 'node.LEGAL.txt'));
    return ['node_modules/node/bin/node'];
  }
  return [];
}

/** The first 12 hex digits of a hash over paths and contents of {@link SOURCES}. */
async function buildId(): Promise<string> {
  const files: string[] = [];
  for await (const file of glob(SOURCES, { cwd: root })) files.push(file);
  const hash = createHash('sha256');
  for (const file of files.sort()) {
    const content = await readFile(path.join(root, file));
    hash.update(`${file} ${content.byteLength}\n`).update(content);
  }
  return hash.digest('hex').slice(0, 12);
}

/** Returns the build ID of dist/, or `null` if there is no complete build. */
async function readBuildId(): Promise<string | null> {
  try {
    const parsed: unknown = JSON.parse(await readFile(path.join(outputDirectory, 'package.json'), 'utf8'));
    return (parsed as { build?: string }).build ?? null;
  } catch {
    return null;
  }
}

/**
 * Fills Node's compile cache by running the scheduler without options or environment variables. It loads all its code
 * and exits with a usage error. Node writes the cache on exit. The first supervisor writes a better cache by itself.
 */
function precompileScheduler(): void {
  spawnSync(process.execPath, [path.join(outputDirectory, 'etcd-mesos.js'), 'scheduler'], {
    env: {},
    stdio: 'ignore',
    timeout: 30_000,
  });
}
