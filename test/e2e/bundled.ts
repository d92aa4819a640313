import { createHash } from 'node:crypto';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { build } from 'esbuild';
import { BUNDLE } from '../../scripts/bundle.ts';
import { PROGRAM } from '../built-program.ts';

const FOLDER = join(import.meta.dirname, '../../.cache/test-programs');

/** Bundles a scheduler that a test has wrapped, because from its sources it would take seconds to start. */
export async function bundled(entry: string): Promise<string> {
  // The scheduler launches members with the program that it was started as.
  const banner = { js: `${BUNDLE.banner.js}\nprocess.argv[1] = ${JSON.stringify(PROGRAM)};` };
  const { outputFiles } = await build({
    ...BUNDLE,
    entryPoints: [entry],
    splitting: false,
    legalComments: 'none',
    banner,
    write: false,
  });
  const text = outputFiles[0]?.text ?? '';
  const file = join(
    FOLDER,
    `${basename(entry, '.ts')}-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.mjs`,
  );
  await mkdir(FOLDER, { recursive: true });
  await writeFile(`${file}.${process.pid}`, text);
  await rename(`${file}.${process.pid}`, file);
  return file;
}
