import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { startLoneEtcd } from '../../archive/lone-etcd.ts';
import { skipWithout } from '../../needs.ts';
import { scenarioEtcd } from '../../real-etcd/binaries.ts';

const SMALL_KEYS = 300;
const LARGE_KEYS = 5;
/** The keys without a lease. */
export const OPERATOR_KEYS = SMALL_KEYS + LARGE_KEYS + 2;

/** Writes a snapshot with small, large, binary and expiring keys. Returns the arguments of a drill that uses it. */
export async function operatorData(context: TestContext): Promise<readonly string[]> {
  skipWithout(context, 'etcd');
  const binary = scenarioEtcd();
  const directory = await mkdtemp(join(tmpdir(), 'drill-data-'));
  context.onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const { etcd3, snapshot, stop } = await startLoneEtcd(binary, directory);
  const file = join(directory, 'snapshot.db');
  try {
    for (let at = 0; at < SMALL_KEYS; at += 1) await etcd3.put(`/registry/pods/${at}`).value(`pod ${at}`);
    for (let at = 0; at < LARGE_KEYS; at += 1)
      await etcd3.put(`/large/${at}`).value(Buffer.alloc(2 ** 20, at));
    for (const byte of [0x00, 0xff]) await etcd3.put(Buffer.of(byte)).value(Buffer.of(byte));
    const { ID } = await etcd3.leaseClient.leaseGrant({ TTL: 20 });
    await etcd3.put('/registry/events/1').value('expires during the drills').lease(ID);
    await writeFile(file, await snapshot());
  } finally {
    await stop();
  }
  return ['--snapshot', file, '--etcd-binary', binary.path];
}
