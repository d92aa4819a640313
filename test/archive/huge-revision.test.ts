import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { memorySharesOf } from '../../src/framework/tasks/member-task.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { fullAt } from '../backup/aged-archive.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { sampleArchive, sampleWriter } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';

const KEYS = 1_000_000;
const keyOf = (index: number): string => `/registry/events/shop/object-${1e9 + index}`;

function* deletions(): Generator<Uint8Array> {
  const keyValue = encodeFields([
    [1, keyOf(0)],
    [3, 3n],
  ]);
  const [before, after] = encodeFields([
    [1, 1n],
    [2, keyValue],
  ])
    .toString('latin1')
    .split(keyOf(0));
  for (let index = 0; index < KEYS; index += 1)
    yield Buffer.from(`${before}${keyOf(index)}${after}`, 'latin1');
}

test('the deletion of a million keys is recovered and listed within the smallest supervisor’s heap', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-huge-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const place = await sampleArchive(await openDirectoryArchiveStore(join(directory, 'archive')));
  await fullAt(place, 2);
  const writer = await sampleWriter(place, 1);
  await writer.writeGap({ reason: 'begin', from: '1', to: '2' });
  await writer.write({
    atMs: Date.now(),
    leases: [],
    revisions: [{ revision: 3n, events: [...deletions()] }],
  });
  await writer.close();
  const run = async (...args: readonly string[]): Promise<string> => {
    const NODE_OPTIONS = `--max-old-space-size=${memorySharesOf(256).supervisorHeapMb}`;
    const { code, stdout, stderr } = await runCli(
      [...args, `--archive=${directory}/archive`],
      { NODE_OPTIONS },
      null,
      240_000,
    );
    expect(code, stderr).toBe(0);
    return stdout;
  };

  await run('restore', `--data-dir=${directory}/data`);
  const { keys } = await openBackend(
    createMemoryFile(await readFile(join(directory, 'data/member/snap/db'))),
  );
  let found = 0;
  for await (const leaf of keys.leaves())
    for (let at = 0; at < leaf.count; at += 1) if (leaf.value(at).includes(keyOf(found))) found += 1;
  expect(found).toBe(KEYS);
  expect(await run('backup', 'log', '--summary', '--verbose')).toMatch(/1,?000,?000/);
});
