import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';

/**
 * Collects the licenses of the bundled packages, which must accompany every copy of their code.
 * @param inputs the bundled files, relative to `root`
 */
export async function bundledLicenses(root: string, inputs: readonly string[]): Promise<string> {
  const folders = new Set(inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []));
  const sections = await Promise.all([...folders].sort().map((folder) => licenseOf(path.join(root, folder))));
  return sections.join('\n');
}

async function licenseOf(folder: string): Promise<string> {
  const read = (file: string): Promise<string> => readFile(path.join(folder, file), 'utf8');
  const { name, version, license } = JSON.parse(await read('package.json')) as Record<string, string>;
  const files = (await readdir(folder)).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file)).sort();
  const heading = `== ${name} ${version}${license === undefined ? '' : ` (${license})`}\n`;
  return [heading, ...(await Promise.all(files.map(read)))].join('\n');
}
