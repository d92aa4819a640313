import { existsSync } from 'node:fs';
import path from 'node:path';

const entry = (): string => process.argv[1] ?? '';

/** The words that start this program, whatever is in PATH. A release build has a launcher beside its entry file. */
export function programWords(): readonly string[] {
  const launcher = entry().replace(/\.js$/, '');
  return launcher !== entry() && existsSync(launcher) ? [launcher] : [process.execPath, entry()];
}

/** Finds a file of the npm package or the clone. The image and the zip of `dcos etcd` have only the manual. */
export function packagedFile(name: string): string | undefined {
  return ['../..', '../../..'].map((up) => path.resolve(entry(), up, name)).find((file) => existsSync(file));
}
