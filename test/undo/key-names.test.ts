import { expect, test } from 'vitest';
import { encryptionKeyOf } from '../../src/undo/kubernetes/key-names.ts';
import type { UndoReport } from '../../src/undo/ports.ts';
import type { Changes } from './memory-cluster.ts';
import { ALL, below, shopWith } from './shop.ts';

const EARLY = 'key-2027-01-05T11:02:10Z';
const LATE = 'key-2027-01-05T11:40:00Z';
const PROVIDERS = ['aescbc:v1', 'aesgcm:v1', 'secretbox:v1', 'kms:v1'];

/** @param start the first of the 48 bytes that follow the name */
const stored = (key: string, start = ''): Buffer =>
  Buffer.concat([Buffer.from(`k8s:enc:${key}:`), Buffer.from(start.padEnd(48, '\x01\xff'), 'latin1')]);

test.for([
  ...PROVIDERS.map((provider) => [`${provider}:${EARLY}`, '']),
  [`aescbc:v1:${EARLY}`, 'a:b:'],
  ['aescbc:v1:key', '2:'],
  ['aescbc:v1:clé:été, 2', ''],
  ['aesgcm:v1:key', '::'],
  ['secretbox:v1:key', 'a\xffb:'],
  ['kms:v1:vault:eu', '\x00\x20vault:v1:'],
  ['kms:v2:vault', '\n\x20a:b:'],
])('the name %s is read whole, before %j', ([key = '', start]) => {
  expect(encryptionKeyOf(stored(key, start))).toBe(key);
});

/** Returns the keys for which an object is left out. */
async function undoOf(
  past: Changes,
  later: Changes,
  encryptionKeys: readonly string[] = [],
): Promise<string[]> {
  const cluster = await shopWith(past);
  const to = cluster.change(below(later));
  const { plan }: UndoReport = await cluster.undo(ALL, { to, encryptionKeys });
  return [...plan.leftOut.values()].map((cause) =>
    cause.kind === 'encryptionKey' ? cause.name : cause.kind,
  );
}

test.for(
  PROVIDERS.flatMap((provider) =>
    [
      [EARLY, LATE],
      ['key', 'key:2'],
      ['key:2', 'key'],
    ].map((names) => names.map((name) => `${provider}:${name}`)),
  ),
)(
  'after the rotation from %s to %s, only the whole name vouches for the old key',
  async ([old = '', next = '']) => {
    const past = { 'secrets/shop/a': stored(old), 'secrets/shop/b': stored(old) };
    const later = { 'secrets/shop/a': null, 'secrets/shop/b': stored(next) };

    expect(await undoOf(past, later)).toEqual([old]);
    expect(await undoOf(past, later, [old.replace(/:[^:]*$/, ''), next])).toEqual([old]);
    expect(await undoOf(past, later, [old])).toEqual([]);
  },
);

test.for([
  ['aesgcm:v1:key', 'x:'],
  [`secretbox:v1:${EARLY}`, 'x:y:'],
  ['aescbc:v1:key', 'fifteen letters:'],
])('a value of %s whose ciphertext begins with %j has the key of the others', async ([key = '', start]) => {
  const past = { 'secrets/shop/a': stored(key, start), 'secrets/shop/b': stored(key) };
  expect(await undoOf(past, { 'secrets/shop/a': null })).toEqual([]);

  const rotated = { 'secrets/shop/a': null, 'secrets/shop/b': stored('aesgcm:v1:next') };
  expect(await undoOf(past, rotated)).toEqual([key]);
});
