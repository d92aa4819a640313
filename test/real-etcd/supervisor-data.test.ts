import { copyFile, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { segmentName } from '../../src/backup/wal/format.ts';
import type { Launch } from '../../src/protocol/launch.ts';
import { scenarioEtcd } from './binaries.ts';
import { createSupervisedMember, resume, type SupervisedMember, TOKEN } from './supervised-member.ts';

/** How a supervisor handles the data on its volumes. */
const binary = scenarioEtcd();

describe(`etcd ${binary.version.text}`, () => {
  let member: SupervisedMember;
  beforeEach(async () => {
    member = await createSupervisedMember(binary.path);
  });
  afterEach(async () => await member.close());

  test('foreign, missing and outdated data is rejected', async () => {
    await member.start();
    const before = await member.bootstrap();
    member.signal('SIGTERM');
    await member.ended;

    await member.start();
    expect(await member.order(resume({ clusterId: 'abc' }))).toMatchObject({ problem: 'data-foreign' });
    expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-foreign' });
    member.signal('SIGTERM');
    await member.ended;

    await member.start({ launch: { volume: { path: 'volume', id: 'volume-2' } } });
    expect(await member.status()).toMatchObject({
      phase: 'failed',
      dataProblem: 'data-foreign',
      identity: null,
    });
    member.signal('SIGTERM');
    await member.ended;

    await member.start();
    const floor = { term: before.floor?.term ?? '0', index: '999999' };
    expect(await member.order(resume({ floor }))).toMatchObject({ problem: 'data-rolled-back' });
    expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-rolled-back' });
    member.signal('SIGTERM');
    await member.ended;

    await rm(join(member.volumePath, 'epoch-1', 'data', 'member', 'wal'), { recursive: true });
    await member.start();
    expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-missing' });
    expect(await member.order(resume())).toMatchObject({ problem: 'data-missing' });
    member.signal('SIGTERM');
    await member.ended;

    await rm(member.volumePath, { recursive: true });
    await member.start();
    expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem: 'volume-missing' });
    expect(await member.order(resume())).toMatchObject({ problem: 'volume-missing' });
  });

  test('a data directory that disappears while etcd runs is not created again', async () => {
    await member.start();
    const before = await member.bootstrap();
    await rm(join(member.volumePath, 'epoch-1', 'data'), { recursive: true });
    process.kill(before.etcd?.pid ?? Number.NaN, 'SIGKILL');
    const after = await member.statusWhere('the member has failed', ({ phase }) => phase === 'failed');
    expect(after).toMatchObject({ dataProblem: 'data-missing', probe: null });
  });

  test('files that vanish under the running etcd are reported, and it goes on serving', async () => {
    await member.start();
    const before = await member.bootstrap();
    const data = join(member.volumePath, 'epoch-1', 'data');
    const aside = join(member.volumePath, 'aside');

    for (const [path, message] of [
      [join(data, 'member', 'snap', 'db'), 'its file db is gone'],
      [join(data, 'member', 'wal', segmentName(0, 0)), 'its WAL is gone'],
    ] as const) {
      await rename(path, aside);
      const status = await member.statusWhere(message, ({ lostFiles }) => lostFiles === message);
      expect(status).toMatchObject({ phase: 'running', dataProblem: null, etcd: { pid: before.etcd?.pid } });

      await rename(aside, path);
      await member.statusWhere('the file is back', ({ lostFiles }) => lostFiles === undefined);
    }
  });

  test('etcd is not started again on a copy that has taken the place of its log', async () => {
    await member.start();
    const before = await member.bootstrap();
    const log = join(member.volumePath, 'epoch-1', 'data', 'member', 'wal', segmentName(0, 0));
    const aside = join(member.volumePath, 'aside');

    // Only a log that the supervisor has seen whole can be told from its copy.
    await rename(log, aside);
    await member.statusWhere('the log is missed', ({ lostFiles }) => lostFiles !== undefined);
    await rename(aside, log);
    await member.statusWhere('the log is back', ({ lostFiles }) => lostFiles === undefined);

    await copyFile(log, aside);
    await rename(aside, log);
    process.kill(before.etcd?.pid ?? Number.NaN, 'SIGKILL');
    const after = await member.statusWhere('the member has failed', ({ phase }) => phase === 'failed');
    expect(after.dataProblem).toBe('data-rolled-back');
  });

  describe('with the WAL on a second volume', () => {
    const launch = { wal: { path: 'wal', id: 'volume-1-wal' } };
    const stop = async () => {
      member.signal('SIGTERM');
      await member.ended;
    };

    test('etcd writes its WAL there, and resumes with both volumes', async () => {
      await member.start({ launch });
      const before = await member.bootstrap();
      const walDirectory = join(member.walPath, 'epoch-1', 'wal');
      expect((await readdir(walDirectory)).some((name) => name.endsWith('.wal'))).toBe(true);
      expect(await readdir(join(member.volumePath, 'epoch-1', 'data', 'member'))).toEqual(['snap']);
      await stop();
      await member.start({ launch });
      expect(await member.order(resume())).toMatchObject({ outcome: 'done' });
      const after = await member.statusWhere('etcd is healthy', ({ probe }) => probe?.leaderId != null);
      expect(after.probe?.memberId).toBe(before.probe?.memberId);
    });

    test('etcd is not started if the WAL is missing, empty, stale or from another member', async () => {
      await member.start({ launch });
      await member.bootstrap();
      await stop();
      const expectRejected = async (dataProblem: string, changes: Partial<Launch> = {}) => {
        await member.start({ launch: { ...launch, ...changes } });
        expect(await member.order(resume())).toMatchObject({ outcome: 'refused' });
        expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem });
        await stop();
      };
      await expectRejected('data-foreign', { wal: { path: 'wal', id: 'volume-2-wal' } });
      await expectRejected('data-foreign', { wal: undefined });
      const identityFile = join(member.walPath, 'epoch-1', 'log.json');
      const text = await readFile(identityFile, 'utf8');
      await writeFile(identityFile, text.replace(TOKEN, 'token-0'));
      await expectRejected('data-missing');
      await writeFile(identityFile, text);
      const movedPath = `${member.walPath}-kept`;
      await rename(member.walPath, movedPath);
      await expectRejected('volume-missing');
      await mkdir(member.walPath);
      await expectRejected('data-missing');
      await rm(member.walPath, { recursive: true });
      await rename(movedPath, member.walPath);
    });

    test('etcd restores a lost database from a complete WAL', async () => {
      await member.start({ launch });
      const before = await member.bootstrap();
      await stop();
      await rm(join(member.volumePath, 'epoch-1', 'data', 'member'), { recursive: true });
      await member.start({ launch });
      expect(await member.order(resume())).toMatchObject({ outcome: 'done' });
      const after = await member.statusWhere('etcd is serving', ({ probe }) => probe?.leaderId != null);
      expect(after.identity).toEqual(before.identity);
      expect(BigInt(after.floor?.index ?? 0)).toBeGreaterThanOrEqual(BigInt(before.floor?.index ?? 0));
    });
  });

  test('a sandbox directory is not accepted as a volume, unless the storage is the sandbox', async () => {
    await mkdir(join(member.sandbox, 'plain'));
    const volume = { path: 'plain', id: 'volume-1' };
    await member.start({ launch: { volume } });
    expect(await member.status()).toMatchObject({ phase: 'failed', dataProblem: 'volume-missing' });
    member.signal('SIGTERM');
    await member.ended;
    await member.start({ launch: { volume: { ...volume, path: 'new' }, storage: 'sandbox' } });
    await member.bootstrap();
    expect(await readdir(join(member.sandbox, 'new'))).toContain('epoch-1');
  });
});
