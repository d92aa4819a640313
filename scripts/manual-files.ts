import { globSync, statSync } from 'node:fs';
import path from 'node:path';

/** The pages that `--help` names and the examples that they link to, relative to `root` and in a fixed order. */
export function listManualFiles(root: string): readonly string[] {
  const entries = globSync('{docs,examples}/**', { cwd: root });
  return entries.filter((entry) => statSync(path.join(root, entry)).isFile()).sort();
}
