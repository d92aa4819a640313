import { Option } from 'commander';
import { expect, test } from 'vitest';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { PLACE_OPTIONS, placeFlagsOf, placeValuesOf } from '../../../src/protocol/stores/place-options.ts';
import { SCHEMES, STORE_KINDS, schemeOf } from '../../../src/protocol/stores/store-kinds.ts';

test.for(SCHEMES)('the example of %s is accepted for the archive and for its copy', (scheme) => {
  const { example } = STORE_KINDS[scheme];
  const argv = ['--master=m:5050', `--archive=${example}-1`, `--archive-copy=${example}-2`];
  const { archive, archiveCopy } = resolveOptions({ argv, environment: {}, file: null }).options;
  expect([schemeOf(archive), schemeOf(archiveCopy)]).toEqual([scheme, scheme]);
});

test.for(PLACE_OPTIONS)('$name is written as the commands and the package expect', (row) => {
  const { key, name, scheme } = row;
  expect(new Option(`--${name}`).attributeName()).toBe(key);
  expect(name).toMatch(new RegExp(scheme === null ? '^key-' : `^${scheme}-`));
});

test('a copy inherits the key and the credentials, but not the server', () => {
  const original = {
    s3Endpoint: 'https://a',
    s3PathStyle: true,
    s3CredentialsFile: '/c',
    keyFile: '/k',
  } as const;
  expect(placeFlagsOf(placeValuesOf({ toKeyFile: '/own' }, 'to', original))).toEqual({
    's3-credentials-file': '/c',
    'key-file': '/own',
  });
});
