import { expect, test } from 'vitest';
import { makeDataDirectory, type RestoreProgram } from '../../../src/backup/restore/data-directory.ts';
import type { ProcessExit, Processes, ProcessSpec } from '../../../src/base/ports.ts';
import { clock } from '../../wait.ts';
import { never } from '../sample-log.ts';

const ETCDUTL: RestoreProgram = { path: '/bin/etcdutl', kind: 'etcdutl', version: '3.5.30', minor: 5 };
const MADE = {
  directory: '/volume/data',
  name: 'etcd-0',
  initialCluster: 'etcd-0=http://a:2380',
  token: 't',
  peerUrls: 'http://a:2380',
};

/** Creates a data directory, using `run` to simulate etcd's restore tool. */
async function restoreWith(
  run: (spec: ProcessSpec, killed: Promise<void>) => Promise<ProcessExit>,
  signal = never,
) {
  const processes: Processes = {
    start: async (spec) => {
      const killed = Promise.withResolvers<void>();
      return { pid: 1, exit: run(spec, killed.promise), signal: () => killed.resolve() };
    },
  };
  await makeDataDirectory(ETCDUTL, '/memory/result-1', MADE, { processes, signal });
}

test('a data directory is created from a snapshot by etcd’s restore tool', async () => {
  const commands: string[] = [];
  await restoreWith(async ({ command, args, cwd }) => {
    commands.push([cwd, command, ...args].join(' '));
    return { code: 0, signal: null };
  });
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
