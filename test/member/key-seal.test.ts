import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { keepSecret, openKey, type SealPlaces, sealKey } from '../../src/member/key-seal.ts';

const MACHINE_ID = '3d1219c7c4c5404aaa1f6d2a48adfda4\n';
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

let directory: string;
let places: SealPlaces;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-seal-'));
  places = { link: join(directory, 'seal'), machineId: join(directory, 'machine-id') };
});
afterEach(() => rmSync(directory, { recursive: true }));

async function sealed(): Promise<string> {
  const seal = await sealKey(privateKey, places);
  await keepSecret(seal, places);
  return seal.sealedKey;
}

test.for([
  ['a', MACHINE_ID],
  ['an empty', ''],
  ['no', null],
] as const)('on a host with %s machine ID, a key opens only with its link', async ([, machineId]) => {
  if (machineId !== null) writeFileSync(places.machineId, machineId);
  const sealedKey = await sealed();
  expect((await openKey(sealedKey, places))?.key.equals(privateKey)).toBe(true);

  rmSync(places.link);
  expect(await openKey(sealedKey, places)).toBeNull();
});

test('a copy of the volume does not open on another host', async () => {
  writeFileSync(places.machineId, MACHINE_ID);
  const sealedKey = await sealed();

  writeFileSync(places.machineId, MACHINE_ID.replace('3', '4'));
  expect(await openKey(sealedKey, places)).toBeNull();
});

test('a machine ID that cannot be read does not count as another one', async () => {
  const sealedKey = await sealed();

  symlinkSync(places.machineId, places.machineId);
  await expect(openKey(sealedKey, places)).rejects.toMatchObject({ code: 'ELOOP' });
});
