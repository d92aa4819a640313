import { join } from 'node:path';
import { build } from 'esbuild';
import { BUNDLE } from '../scripts/bundle.ts';

const BUILT = join(import.meta.dirname, '../.cache/bench');

/**
 * Bundles a script from this directory with the same startup settings as etcd-mesos, and returns the bundle's path.
 * Running the TypeScript source directly would inflate the measured memory usage.
 */
export async function builtProgram(name: string): Promise<string> {
  await build({
    ...BUNDLE,
    entryPoints: { program: join(import.meta.dirname, `${name}.ts`) },
    inject: [join(import.meta.dirname, 'as-started.ts')],
    outdir: join(BUILT, name),
    outExtension: { '.js': '.mjs' },
  });
  return join(BUILT, name, 'program.mjs');
}
