import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { takeFull } from '../../src/backup/log/full.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createArchiveTarget } from '../archive/archiving.ts';
import { startLoneEtcd } from '../archive/lone-etcd.ts';
import { never } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { clock } from '../wait.ts';
import { etcdBinaries, restoreProgram } from './binaries.ts';

const TIMEOUT_MS = 100_000;
/** The largest response that a gRPC client accepts by default. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'backup verify --start with etcd %s',
  ([, binary]) => {
    let directory = '';
    let archive = '';
    /** Too long for the path of a Unix socket. */
    const workPlace = (): string => join(directory, 'long'.repeat(30));
    beforeEach(async () => {
      directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-verify-'));
      archive = join(directory, 'archive');
      await mkdir(workPlace());
    });
    afterEach(async () => await rm(directory, { recursive: true }));

    /** Archives a full backup with 5,000 values of 1,200 bytes and one value that exceeds the gRPC response limit. */
    const createLargeArchive = async (): Promise<void> => {
      const etcd = await startLoneEtcd(binary, await mkdtemp(join(directory, 'data-')));
      const client = createStreamClient({ url: etcd.url }, clock);
      try {
        const value = 'x'.repeat(1_200);
        for (let first = 0; first < 5_000; first += 500) {
          const transaction = etcd.etcd3.if('none', 'Version', '==', 0);
          const puts = Array.from({ length: 500 }, (_, at) =>
            etcd.etcd3.put(`/registry/pods/${first + at}`).value(value),
          );
          await transaction.then(...puts).commit();
        }
        await etcd.etcd3.put('large').value(Buffer.alloc(RESPONSE_BYTES_MAX + 1000, 'y'));
        const { clusterId } = await client.status(never);
        const target = await createArchiveTarget(await openDirectoryArchiveStore(archive), clusterId);
        await takeFull({ ...target, generation: 1, client, clock, reason: 'test' }, never);
      } finally {
        client.close();
        await etcd.stop();
      }
    };
    const verify = async (...args: readonly string[]) =>
      await runCli(
        [
          ...['backup', 'verify', '--archive', archive, '--start', '--etcd', binary.path],
          ...['--etcdutl', restoreProgram(binary) ?? '', ...args],
        ],
        { TMPDIR: workPlace() },
        null,
        TIMEOUT_MS,
      );

    test('counts the keys of more than 4 MiB of data, and prints its findings even if etcd cannot start', async () => {
      await createLargeArchive();
      const { code, stdout, stderr } = await verify();
      expect([code, stdout], stderr).toEqual([
        0,
        expect.stringMatching(
          /^epoch 1: 0 revisions.*\n {2}full backup .*\netcd \S+ was started on revision \d+: 5001 keys, hash \d+\nno problems found: all data is intact and can be restored; verified against checksums .*\n$/,
        ),
      ]);
      const failing = join(directory, 'failing');
      await writeFile(
        failing,
        `#!/bin/sh\n[ "$1" = --version ] && exec '${binary.path}' --version\necho "$@" > "$0.args"\nexit 1\n`,
        {
          mode: 0o755,
        },
      );
      const failed = await verify('--etcd', failing);
      expect([failed.code, failed.stdout, failed.stderr]).toEqual([
        7,
        expect.stringMatching(
          /^epoch 1: .*\n {2}full backup .*\nthe verification is incomplete; no problems found so far/,
        ),
        expect.stringContaining('failed to start on the restored data'),
      ]);
      const listeners = (await readFile(`${failing}.args`, 'utf8')).match(/--listen\S+/g);
      expect(listeners).toEqual(['--listen-peer-urls=unix://peer:0', '--listen-client-urls=unix://client:0']);
      const json = await verify('--etcd', failing, '--json');
      expect(JSON.parse(json.stdout)).toMatchObject({
        epochs: [{ epoch: 1 }],
        problems: [],
        start: null,
        incomplete: expect.stringContaining('failed to start'),
      });
    });
  },
);
