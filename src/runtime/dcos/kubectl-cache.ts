import { hash } from 'node:crypto';
import { constants } from 'node:fs';
import { mkdir, open } from 'node:fs/promises';
import { homedir } from 'node:os';
import path from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { replaceFile } from '../../member/durable-file.ts';
import type { KubectlCall } from './kubectl-call.ts';

/* What `dcos kubectl` remembers about one app of one DC/OS cluster. It also works without, as with a read-only home. */

const FILE_BYTES_MAX = 65_536;

/** Returns `undefined` unless the file is JSON that only this user can have written. */
export async function recall(call: KubectlCall, topic: string): Promise<unknown> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const file = await open(fileOf(call, topic), flags).catch(() => null);
  if (file === null) return undefined;

  try {
    const stats = await file.stat();
    const isPrivate = stats.uid === process.getuid?.() && (stats.mode & 0o077) === 0;
    if (!stats.isFile() || !isPrivate || stats.size > FILE_BYTES_MAX) return undefined;

    return jsonOf(await file.readFile('utf8'));
  } finally {
    await file.close();
  }
}

/** Returns whether the value was saved. */
export async function remember(call: KubectlCall, topic: string, value: unknown): Promise<boolean> {
  const file = fileOf(call, topic);
  try {
    await mkdir(path.dirname(file), { recursive: true, mode: 0o700 });
    await replaceFile(file, JSON.stringify(value));
    return true;
  } catch {
    return false;
  }
}

function fileOf({ cluster, app }: KubectlCall, topic: string): string {
  const key = hash('sha256', `${cluster.url} ${path.posix.join('/', app)}`);
  return path.join(homedir(), '.kube/cache/etcd-mesos', `${key}.${topic}`);
}
