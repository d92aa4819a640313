import { rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { createPasswordHolder } from '../../../src/runtime/password/member-password.ts';
import { openPasswordFile } from '../../../src/runtime/password/password-file.ts';
import { seal } from '../../../src/runtime/password/sealed-password.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';
import { fileWith } from '../surroundings.ts';

const delivery = (sealed: string) => ({ id: 'id', sealed, voterUrl: null });

test('a sealed password shows neither its text nor its length, and opens only unchanged and for its supervisor', () => {
  const [holder, other] = [createPasswordHolder(), createPasswordHolder()];
  const password = ' pässword "with" spaces ';
  const sealed = seal(password, holder.publicKey);
  const bytes = Buffer.from(sealed, 'base64');
  expect(bytes.includes('spaces')).toBe(false);
  expect(seal('x', holder.publicKey)).toHaveLength(sealed.length);
  expect(() => other.store(delivery(sealed))).toThrow();
  bytes.writeUInt8(bytes.readUInt8(50) ^ 1, 50);
  expect(() => holder.store(delivery(bytes.toString('base64')))).toThrow();
  expect([holder.id(), other.id()]).toEqual([null, null]);
  holder.store(delivery(sealed));
  expect(holder.secret()?.password).toBe(password);
});

test('the password file can change, and its last password outlives it', async () => {
  const path = await fileWith('\uFEFFfirst one \r\n');
  const warnings: string[] = [];
  const file = await openPasswordFile(path, clock, {
    ...silentLogger,
    warn: (text) => void warnings.push(text),
  });
  const delivered = (): string | undefined => {
    const holder = createPasswordHolder();
    holder.store(delivery(file?.sealFor(holder.publicKey) ?? ''));
    return holder.secret()?.password;
  };
  const first = file?.id();
  expect(delivered()).toBe('first one ');
  await writeFile(path, 'second');
  await until('the new password', 10_000, () => file?.id() !== first);
  const second = file?.id();
  await rm(path);
  await until('the warning', 10_000, () => file?.id() === second && warnings.length === 1);
  expect(delivered()).toBe('second');
});

test.for(['', '\n', 'user\npassword\n'])('the password file %j stops the start', async (text) => {
  await expect(openPasswordFile(await fileWith(text), clock, silentLogger)).rejects.toMatchObject({
    code: 'secret-unreadable',
    message: expect.stringContaining('is empty, is too long or has several lines'),
  });
});
