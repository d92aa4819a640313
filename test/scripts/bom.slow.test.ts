import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { PROGRAM } from '../built-program.ts';
import { projectRoot } from '../tidy/project-files.ts';

const DIST = path.dirname(PROGRAM);
const text = readFileSync(path.join(DIST, 'bom.cdx.json'), 'utf8');

/** Reads the shipped files themselves. A comment above each bundled module has its path. */
function shippedPackages(): ReadonlySet<string> {
  const folders = globSync('**/*.js', { cwd: DIST })
    .map((file) => readFileSync(path.join(DIST, file), 'utf8'))
    .flatMap((code) => code.match(/(?<=^\/\/ )(?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+/gm) ?? []);
  const bundled = [...new Set(folders)].map((folder) => {
    const manifest = readFileSync(path.join(projectRoot, folder, 'package.json'), 'utf8');
    const { name, version } = JSON.parse(manifest) as Record<string, string>;
    return `pkg:npm/${name}@${version}`;
  });
  const binaries = globSync('node-*', { cwd: DIST }).map((node) =>
    execFileSync(path.join(DIST, node), ['--version'], { encoding: 'utf8' })
      .trim()
      .replace('v', 'pkg:npm/node@'),
  );
  return new Set([...bundled, ...binaries]);
}

test('the bill of materials lists exactly the packages that the build ships', () => {
  const { components } = JSON.parse(text) as { components: { purl: string }[] };
  const listed = components.map(({ purl }) => decodeURIComponent(purl.replace(/\?.*/, '')));
  expect(new Set(listed)).toEqual(shippedPackages());
  expect(listed).toContainEqual(expect.stringContaining('@grpc/grpc-js@'));
});

test('the bill of materials says nothing about where and when it was built', () => {
  expect(text).not.toMatch(/\.tgz|download_url|repository_url|"timestamp"|"serialNumber"|node_modules/);
});
