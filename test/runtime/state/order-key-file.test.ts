import { chmod, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openOrderKey } from '../../../src/runtime/state/order-key-file.ts';

let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-key-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

test('a missing key is created, readable only by its owner', async () => {
  const file = path.join(directory, 'below', 'key.pem');
  const made = await openOrderKey(file, { mayCreate: true });
  expect((await stat(file)).mode & 0o777).toBe(0o600);
  expect((await openOrderKey(file, { mayCreate: false })).publicKey).toBe(made.publicKey);
  expect((await openOrderKey(file, { mayCreate: true })).publicKey).toBe(made.publicKey);
});

test('schedulers that start at the same time get the same key', async () => {
  const file = path.join(directory, 'key.pem');
  const keys = await Promise.all([1, 2, 3].map(async () => await openOrderKey(file, { mayCreate: true })));
  expect(new Set(keys.map((key) => key.publicKey)).size).toBe(1);
});

test('a missing key is not replaced if there are members', async () => {
  const file = path.join(directory, 'key.pem');
  await expect(openOrderKey(file, { mayCreate: false })).rejects.toMatchObject({ code: 'order-key-missing' });
  await expect(stat(file)).rejects.toThrow();
});

test('a file that contains no key is rejected and left unchanged', async () => {
  const file = path.join(directory, 'key.pem');
  await writeFile(file, 'garbage');
  await expect(openOrderKey(file, { mayCreate: true })).rejects.toMatchObject({ code: 'malformed' });
  expect(await readFile(file, 'utf8')).toBe('garbage');
});

test('a directory that cannot be used is reported', async () => {
  const file = path.join(directory, 'file');
  await writeFile(file, '');
  await chmod(file, 0o600);
  const below = path.join(file, 'key.pem');
  await expect(openOrderKey(below, { mayCreate: true })).rejects.toMatchObject({ code: 'state-unusable' });
});
