import { readFileSync } from 'node:fs';
import ajv from 'ajv-draft-04';
import { expect, test } from 'vitest';
import { parseAddresses } from '../../scripts/package/addresses.ts';
import { CURRENT_PROPERTIES, OLD_PROPERTIES } from '../../scripts/package/properties.ts';
import {
  EXAMPLE_DOWNLOADS,
  repositoryFile,
  universeFiles,
  universePackages,
} from '../../scripts/package/universe-files.ts';
import { VERSION } from '../../src/base/build.ts';
import { renderApp } from './cosmos.ts';
import { universeSchema } from './universe-data.ts';

const FILES: Readonly<Record<string, string>> = {
  ...universeFiles(EXAMPLE_DOWNLOADS),
  ...Object.fromEntries(
    universePackages(EXAMPLE_DOWNLOADS).flatMap(({ name, files }) =>
      Object.entries(files).map(([file, text]) => [`${name}/${file}`, text]),
    ),
  ),
  'repo.json': repositoryFile(EXAMPLE_DOWNLOADS),
};
const json = (name: string): object => JSON.parse(FILES[name] ?? '') as object;

test.for([
  ['package.json', 'package-schema.json'],
  ['config.json', 'config-schema.json'],
  ['resource.json', 'v3-resource-schema.json'],
  ['kubernetes/package.json', 'package-schema.json'],
  ['kubernetes/config.json', 'config-schema.json'],
  ['kubernetes/resource.json', 'v3-resource-schema.json'],
  ['kubernetes-node/package.json', 'package-schema.json'],
  ['kubernetes-node/config.json', 'config-schema.json'],
  ['kubernetes-node/resource.json', 'v3-resource-schema.json'],
  ['repo.json', 'v4-repo-schema.json'],
] as const)('%s is valid by the Universe’s %s', ([name, schema], context) => {
  const validator = new ajv.default({
    strict: false,
    validateFormats: false,
    validateSchema: false,
    unicodeRegExp: false,
  });
  validator.addSchema(universeSchema(context, 'schema/vX-repo-definitions.json'), 'vX-repo-definitions.json');
  const validate = validator.compile(universeSchema(context, `schema/${schema}`));
  expect([validate(json(name)), validate.errors]).toEqual([true, null]);
  expect(validate({ ...json(name), type: 7 })).toBe(false);
});

test('all files are ASCII without Unicode escapes, as the Universe requires', () => {
  for (const text of Object.values(FILES)) expect(text).not.toMatch(/[^\n -~]|\\u/);
});

test('the package offers an update from the last release, and none from revisions 0 to 2', () => {
  expect(json('package.json')).toMatchObject({
    name: 'etcd',
    packagingVersion: '4.0',
    upgradesFrom: ['0.9.0-3.6.18', '0.10.0-3.6.18'],
    downgradesTo: ['0.9.0-3.6.18', '0.10.0-3.6.18'],
  });
});

test.for(['package.json', 'kubernetes/package.json', 'kubernetes-node/package.json'])(
  '%s has this release’s version, and offers an update from the one before',
  (name) => {
    const changelog = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8');
    const [, previous] = changelog.match(/(?<=^## )\S+/gm) ?? [];
    const withPrevious = expect.arrayContaining([expect.stringMatching(`^${previous}\\.`)]);

    expect(json(name)).toMatchObject({
      version: expect.stringMatching(`^${VERSION}`),
      upgradesFrom: withPrevious,
      downgradesTo: withPrevious,
    });
  },
);

test('descriptions refer to existing package keys, and not to flags', () => {
  const descriptions = Object.values({ ...CURRENT_PROPERTIES, ...OLD_PROPERTIES })
    .map(({ description }) => description)
    .join('\n');
  expect(descriptions).not.toMatch(/--[a-z]/);
  const keys =
    descriptions.match(/\b(service|node|etcd|archive|recovery|artifact|mesos|scheduler)\.\w+/g) ?? [];
  expect(keys.filter((key) => !(key in CURRENT_PROPERTIES))).toEqual([]);
});

test('the template uses every option that has an effect, and nothing else but the image', () => {
  const tags = [...(FILES['marathon.json.mustache'] ?? '').matchAll(/\{\{[{#^/]?([^}]+)\}\}/g)];
  const renamed = Object.entries(OLD_PROPERTIES).filter(
    ([, { description }]) => !description.startsWith('Obsolete'),
  );
  expect(new Set(tags.map(([, key]) => key))).toEqual(
    new Set([
      ...Object.keys(CURRENT_PROPERTIES),
      ...renamed.map(([key]) => key),
      'resource.assets.container.docker.etcd-mesos',
    ]),
  );
});

test('every download is named in resource.json', () => {
  const app = renderApp({});
  const { image } = app.container.docker;
  expect(json('resource.json')).toMatchObject({ assets: { container: { docker: { 'etcd-mesos': image } } } });
  expect(app.env['ETCD_MESOS_ARTIFACT_IMAGE']).toBe(image);
  expect(JSON.stringify(app)).not.toMatch(/https?:\/\//);
});

test.for([
  ['small', 48],
  ['medium', 96],
  ['large', 256],
] as const)('the %s icon is %i pixels wide and high', ([name, pixels]) => {
  const png = readFileSync(new URL(`../../package/icons/icon-${name}.png`, import.meta.url));
  expect([png.readUInt32BE(16), png.readUInt32BE(20)]).toEqual([pixels, pixels]);
});

test.for([
  ['https://Files.example/Team/etcd//', 'https://files.example/Team/etcd', 'files.example/team/etcd'],
  ['https://files:8443', 'https://files:8443', 'files:8443'],
  ['http://localhost:5000', 'http://localhost:5000', 'localhost:5000'],
] as const)('the image is named after --assets %s', ([assets, url, prefix]) => {
  expect(parseAddresses(assets)).toEqual({ url, image: `${prefix}/etcd-mesos:${VERSION}` });
});

test.for([
  ['files.example/etcd', undefined, 'must be an http or https URL'],
  ['https://files.example/a?b=c', undefined, 'must be an http or https URL'],
  ['https://files.example/a;b', undefined, 'must be an http or https URL'],
  ['https://user:secret@files.example', undefined, 'must not contain credentials'],
  ['http://files:8080', undefined, 'Mesos would use HTTPS on that port; set --image'],
  ['https://files/etcd', undefined, 'set --image'],
  ['https://files.example/~me', undefined, 'set --image'],
  ['https://files.example', 'Not an image', '--image is "Not an image"'],
] as const)('--assets %s with --image %s is rejected', ([assets, image, message]) => {
  expect(() => parseAddresses(assets, image)).toThrow(message);
});
