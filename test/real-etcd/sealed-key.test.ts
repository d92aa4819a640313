import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { keyFileOf } from '../member-access.ts';
import { canWrite } from '../tls/requests.ts';
import { createTestAuthority, type TestAuthority } from '../tls/test-authority.ts';
import { until } from '../wait.ts';
import { scenarioEtcd } from './binaries.ts';
import { createSupervisedMember, resume, type SupervisedMember } from './supervised-member.ts';

let member: SupervisedMember;
let authority: TestAuthority;
let keyFile: string;

const fileOf = (name: string): string => join(member.volumePath, 'tls', name);
const publicKey = async (): Promise<string> => (await member.status()).tls?.publicKey ?? '';

async function deliver(): Promise<void> {
  const receipt = await member.order(await authority.order(await publicKey(), 'closed'));
  expect(receipt).toMatchObject({ outcome: 'done' });
}

async function afterPowerCut(whileDown?: () => void): Promise<void> {
  member.signal('SIGKILL');
  await member.ended;
  whileDown?.();
  await member.start();
}

async function expectToServe(): Promise<void> {
  const client = await authority.client('app');
  await member.order(resume());
  await until('etcd takes a write', 30_000, () => canWrite(member.launch.ports.client, client));
}

/** The files with a plain key among those that an agent would serve. */
function filesWithKey(): readonly string[] {
  return [member.sandbox, member.volumePath]
    .flatMap((top) => readdirSync(top, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && !entry.parentPath.includes('epoch-'))
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((file) => readFileSync(file).includes('PRIVATE KEY'));
}

beforeEach(async () => {
  member = await createSupervisedMember(scenarioEtcd().path);
  authority = await createTestAuthority();
  await member.start();
  await deliver();
  keyFile = keyFileOf((await member.bootstrap()).etcd?.pid ?? Number.NaN);
});
afterEach(async () => await member.close());

test('no file with a name holds the key, and yet it outlives the task', async () => {
  const before = await publicKey();
  expect(filesWithKey()).toEqual([]);
  expect(statSync(keyFile)).toMatchObject({ nlink: 0, mode: 0o100600 });

  const secret = readlinkSync(fileOf('seal'));
  rmSync(fileOf('seal'));
  await until('the link is restored', 30_000, async () => readlinkSync(fileOf('seal')) === secret);

  await afterPowerCut();
  expect(await publicKey()).toBe(before);
  await expectToServe();
});

test('a member whose seal does not open stays closed, and takes certificates for a new key', async () => {
  const before = await publicKey();

  await afterPowerCut(() => rmSync(fileOf('seal')));
  const renewed = await publicKey();
  expect(renewed).not.toBe(before);
  expect(await member.status()).toMatchObject({
    dataProblem: null,
    tls: { stored: { setup: { stage: 'closed' }, grant: { publicKey: before } } },
  });

  await deliver();
  await expectToServe();

  await afterPowerCut();
  expect(await publicKey()).toBe(renewed);
});

test('the plain key of release 0.10 is used, and sealed', async () => {
  const [before, key] = [await publicKey(), readFileSync(keyFile, 'utf8')];

  await afterPowerCut(() => {
    const { sealedKey: _, ...rest } = JSON.parse(
      JSON.parse(readFileSync(fileOf('credentials.json'), 'utf8')).held,
    );
    const held = JSON.stringify({ key, ...rest });
    const sha256 = createHash('sha256').update(held).digest('hex');
    writeFileSync(fileOf('credentials.json'), JSON.stringify({ sha256, held }));
    for (const name of ['server.pem', 'peer.pem', 'peer.pem.new'])
      writeFileSync(fileOf(name), key + readFileSync(fileOf(name.replace('.new', '')), 'utf8'));
    rmSync(fileOf('seal'));
  });
  expect(filesWithKey()).toEqual([]);

  await afterPowerCut();
  expect(await publicKey()).toBe(before);
  await expectToServe();
});
