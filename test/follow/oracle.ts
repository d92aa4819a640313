import { hash } from 'node:crypto';
import { expect } from 'vitest';
import type { Write } from './ledger.ts';
import type { Member } from './member.ts';

/** What a real etcd has served at one moment, and what it had acknowledged until then. */
export interface Moment {
  readonly revision: number;
  /** Each with its revisions, version and lease, and the hash of its value. */
  readonly keys: readonly object[];
  readonly users: readonly string[];
  readonly writes: readonly Write[];
}

const EVERY_KEY = { key: Buffer.from([0]), range_end: Buffer.from([0]) };

export async function readMoment({ client }: Member, writes: readonly Write[]): Promise<Moment> {
  const { header, kvs } = await client.kv.range(EVERY_KEY);
  const keys = kvs.map((found) => ({
    ...found,
    key: found.key.toString(),
    value: hash('sha256', found.value),
  }));
  const { users } = await client.auth.userList();

  return { revision: Number(header.revision), keys, users, writes };
}

/** Expects the same keys, and each acknowledged write at its own revision. */
export async function expectServes(member: Member, expected: Moment): Promise<void> {
  const writes: Write[] = [];
  for (const { key, revision } of expected.writes) {
    const { kvs } = await member.client.kv.range({ key: Buffer.from(key), revision });
    writes.push({ key, revision, value: kvs[0]?.value.toString() ?? null });
  }

  expect(await readMoment(member, writes)).toEqual(expected);
}
