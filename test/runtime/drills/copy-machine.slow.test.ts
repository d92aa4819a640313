import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { abortCopies } from '../../../src/runtime/drills/copy-directory.ts';
import { chooseEtcd } from '../../../src/runtime/drills/copy-etcd.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'etcd-mesos-machine-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

function folderWith(name: string, file: string, content: string): string {
  mkdirSync(join(root, name));
  writeFileSync(join(root, name, file), content, { mode: 0o700 });
  return join(root, name);
}

test('a copy runs the etcd in PATH that is closest to the cluster’s, and no other minor version unless named', async () => {
  const folders = ['3.5.30', '3.6.10', '3.6.12'].map((version) =>
    folderWith(version, 'etcd', `#!/bin/sh\necho "etcd Version: ${version}"\n`),
  );
  vi.stubEnv('PATH', folders.join(':'));
  const chosen = async (wanted: string | null, given?: string) => (await chooseEtcd(given, wanted)).version;
  expect([await chosen('3.6.12'), await chosen('3.6.1'), await chosen(null)]).toEqual([
    '3.6.12',
    '3.6.10',
    '3.5.30',
  ]);
  await expect(chosen('3.7.0')).rejects.toThrow(
    'needs etcd 3.7 like the cluster, but PATH has only etcd 3.5.30',
  );
  expect(await chosen('3.7.0', join(root, '3.6.10/etcd'))).toBe('3.6.10');
});

test('only the copy of a command that has died is removed, and no link is followed', async () => {
  const dead = JSON.stringify({ pid: process.pid, startTicks: -1 });
  const abandoned = folderWith('etcd-mesos-drill-aaaaaa', 'owner.json', dead);
  const beginning = folderWith('etcd-mesos-drill-bbbbbb', 'owner.json', '');
  const reports = folderWith('etcd-mesos-drill-reports', 'owner.json', dead);
  symlinkSync(reports, join(root, 'etcd-mesos-drill-cccccc'));
  symlinkSync(reports, join(abandoned, 'link'));
  expect(await abortCopies(root)).toBe(0);
  const kept = [abandoned, beginning, reports].map((folder) => existsSync(join(folder, 'owner.json')));
  expect(kept).toEqual([false, true, true]);
});

test('the copy of another container or machine is removed only after it has fallen silent', async () => {
  const unknown = JSON.stringify({ pid: process.pid, startTicks: -1 });
  const copy = folderWith('etcd-mesos-drill-aaaaaa', 'owner.json', unknown);
  writeFileSync(join(copy, 'scope'), 'another-boot pid:[1]');
  await abortCopies(root);
  expect(existsSync(copy)).toBe(true);

  const earlier = new Date(Date.now() - 61_000);
  utimesSync(join(copy, 'scope'), earlier, earlier);
  await abortCopies(root);
  expect(existsSync(copy)).toBe(false);
});
