import { execFileSync } from 'node:child_process';
import { rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { Metafile } from 'esbuild';

const TOOL = 'node_modules/.bin/cyclonedx-esbuild';

/**
 * Writes `bom.cdx.json`, the CycloneDX bill of materials of a build. It follows what esbuild has put out, because
 * package-lock.json also has the tools, and packages of which no code is used.
 * @param copied the files that the build ships without bundling them, relative to `root`
 */
export async function writeBom(
  root: string,
  directory: string,
  bundles: readonly Metafile[],
  copied: readonly string[],
): Promise<void> {
  const merged: Metafile = {
    inputs: Object.fromEntries(bundles.flatMap(({ inputs }) => Object.entries(inputs))),
    outputs: Object.fromEntries(bundles.flatMap(({ outputs }) => Object.entries(outputs))),
  };
  for (const file of copied) {
    const { size: bytes } = await stat(path.join(root, file));
    const inputs = { [file]: { bytesInOutput: bytes } };
    merged.outputs[file] = { bytes, inputs, entryPoint: file, imports: [], exports: [] };
  }
  const metafile = path.join(directory, 'metafile.json');
  // The wrappers of bundle-builtins.ts are our own code, but the tool would list each as a component.
  const text = JSON.stringify(merged, (key, value: unknown) =>
    key.startsWith('builtin:') ? undefined : value,
  );
  await writeFile(metafile, text);
  const options = ['--output-reproducible', '--output-file', path.join(directory, 'bom.cdx.json')];
  execFileSync(process.execPath, [TOOL, ...options, metafile], {
    cwd: root,
    stdio: 'pipe',
    timeout: 300_000,
  });
  await rm(metafile);
}
