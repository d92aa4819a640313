import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BUILD } from '../../../src/base/build.ts';
import { checkReleases } from '../../../src/install/check/check-update.ts';
import { objectToOlderMembers } from '../../../src/install/check/older-members.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { openFileStateStore } from '../../../src/runtime/state/file-state-store.ts';
import { status } from '../../framework/fake-master.ts';
import { record, seat } from '../../framework/fixtures.ts';
import { sampleView } from '../../framework/sample-view.ts';
import { clock } from '../../wait.ts';

/** Checks a stopped scheduler's cluster, whose one supervisor answers with `changes`. */
async function checkMember(changes: Parameters<typeof status>[0], ...flags: string[]) {
  const server = createServer((_request, response) => {
    response.end(JSON.stringify(status({ seat: member.id, slot: member.slot, ...changes })));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const stateDir = mkdtempSync(join(tmpdir(), 'etcd-mesos-unit-'));
  onTestFinished(() => {
    server.close();
    rmSync(stateDir, { recursive: true });
  });

  const { port } = server.address() as AddressInfo;
  const member = seat({ host: '127.0.0.1', ports: { ...seat().ports, supervisor: port } });
  const stored = record({ seats: [member] });
  const store = await openFileStateStore(stateDir);
  await store.save(serializeRecord(stored), null);
  await store.close();

  // The supervisor's stub is no master and no scheduler, so both count as silent.
  const argv = [`--master=127.0.0.1:${port}`, `--port=${port}`, `--state-dir=${stateDir}`, ...flags];
  const { options } = resolveOptions({ argv, environment: {}, file: null });
  return await checkReleases(options, { mesos: null, record: stored }, clock);
}

test('check fails on a living supervisor before 0.9, and names the way through 0.9', async () => {
  const [line] = await checkMember({ build: '0.1.0+1a', protocol: 1 });

  expect(line).toMatchObject({
    result: 'failed',
    observed: 'the supervisor of etcd-0 is older than release 0.9',
  });
  expect(String(line?.advice)).toMatch(
    /^Install release 0\.9, .*update start --wait --force.* restart the proxies/,
  );
});

test.for(['adopt', 'restore'])('check only warns of it with --bootstrap=%s', async (bootstrap) => {
  const lines = await checkMember(
    { build: '0.8.0+1a' },
    `--bootstrap=${bootstrap}`,
    '--archive=/mnt/archive',
  );
  expect(lines).toMatchObject([{ result: 'warning' }]);
});

test.for([{ build: '0.9.0+1a' }, { build: '0.10.0+1a' }, { build: '0.8.0+1a', seat: 'of-another-cluster' }])(
  'check has no objection to the supervisor %j',
  async (changes) => {
    expect(await checkMember(changes)).toEqual([]);
  },
);

test('a scheduler of this release is told to update its members itself', () => {
  const objection = objectToOlderMembers(new Map([['etcd-1', '0.8.0+1a']]), sampleView({ build: BUILD }));
  expect(String(objection?.advice)).toMatch(/^Run .*update start --wait\W* first\.$/);
});
