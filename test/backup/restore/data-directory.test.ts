import { expect, test } from 'vitest';
import { takeFull } from '../../../src/backup/log/full.ts';
import type { RestoreProgram } from '../../../src/backup/restore/data-directory.ts';
import { restoreDataDirectory } from '../../../src/backup/restore/restore.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { ProcessExit, Processes, ProcessSpec } from '../../../src/base/ports.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { createFakeMember } from '../fake-member.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { never, sampleArchive } from '../sample-log.ts';

const ETCDUTL: RestoreProgram = { path: '/bin/etcdutl', kind: 'etcdutl', version: '3.5.30', minor: 5 };
const MADE = {
  directory: '/volume/data',
  name: 'etcd-0',
  initialCluster: 'etcd-0=http://a:2380',
  token: 't',
  peerUrls: 'http://a:2380',
};

/** Restores an archive with one full backup, using `run` to simulate etcd's restore tool. */
async function restoreWith(
  run: (spec: ProcessSpec, killed: Promise<void>) => Promise<ProcessExit>,
  signal = never,
) {
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  const member = createFakeMember();
  member.write(5);
  const client = member.connect('http://m0');
  await takeFull({ ...place, generation: 1, client, clock, reason: 'test' }, never);
  const processes: Processes = {
    start: async (spec) => {
      const killed = Promise.withResolvers<void>();
      return { pid: 1, exit: run(spec, killed.promise), signal: () => killed.resolve() };
    },
  };
  const work = createMemoryWorkDirectory();
  const { archive } = place;
  const unused = async () => await Promise.reject(new Error('not needed'));
  const options = {
    ...({ archive, work, signal, method: 'auto', findPrograms: unused } as const),
    plan: await planRestore(archive, { kind: 'head' }, { nowMs: clock.wallMs(), signal: never }),
    host: { clock, processes, claimPorts: unused },
  };
  try {
    return await restoreDataDirectory(options, ETCDUTL, MADE);
  } finally {
    expect(work.left()).toEqual([]);
  }
}

test('a data directory is created from a snapshot by etcd’s restore tool', async () => {
  const commands: string[] = [];
  const report = await restoreWith(async ({ command, args, cwd }) => {
    commands.push([cwd, command, ...args].join(' '));
    return { code: 0, signal: null };
  });
  expect(report).toMatchObject({ method: 'splice', revision: '6' });
  expect(commands).toEqual([
    expect.stringMatching(
      /^\/volume \/bin\/etcdutl snapshot restore \/memory\/result-\d+ --data-dir=\/volume\/data --name=etcd-0 --initial-cluster=etcd-0=http:\/\/a:2380 /,
    ),
  ]);
});

test.for([
  ['Error: data-dir exists', 'not-run', /snapshot restore failed: Error: data-dir exists$/],
  ['write x: no space left on device', 'no-room', /disk that holds \/volume is full/],
  ['', 'not-run', /the process exited with code 1$/],
] as const)('if the tool fails with "%s", the error is %s', async ([line, code, message]) => {
  const failed = restoreWith(async ({ onLine }) => {
    for (const each of ['begins', line, ' ']) onLine?.(each, each === 'begins' ? 'stdout' : 'stderr');
    return { code: 1, signal: null };
  });
  await expect(failed).rejects.toMatchObject({ code, message: expect.stringMatching(message) });
});

test('an abort kills the tool and waits for it to exit', async () => {
  const abort = new AbortController();
  let hasEnded = false;
  const aborted = restoreWith(async (_, killed) => {
    abort.abort(new Error('enough'));
    await killed;
    await clock.sleep(10);
    hasEnded = true;
    return { code: null, signal: 'SIGKILL' };
  }, abort.signal);
  await expect(aborted).rejects.toThrow('enough');
  expect(hasEnded).toBe(true);
});
