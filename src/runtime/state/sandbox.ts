import { hkdfSync } from 'node:crypto';
import { readFile, realpath } from 'node:fs/promises';
import path from 'node:path';
import { type ArchiveKey, archiveKeyOf } from '../../backup/store/sealing.ts';
import { assert } from '../../base/assert.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { OrderKey } from '../../protocol/signature.ts';

/*
 * A Mesos sandbox is neither private nor lasting. The agent serves its files whatever their mode, and keeps them for
 * days, but the next task gets a new one. So a state directory there gets no copies of keys, no readable data and no cache.
 */

export type PlacedOptions = SchedulerOptions & {
  /** What {@link isInSandbox} says about the state directory. */
  readonly isInSandbox?: boolean;
};

/** Whether a directory, which need not exist, is part of the sandbox. A volume that is mounted or linked there is not. */
export async function isInSandbox(directory: string, sandbox: string | undefined): Promise<boolean> {
  if (!sandbox) return false;
  const [place, top] = await Promise.all([resolved(directory), resolved(sandbox)]);
  const isVolume = (mount: string): boolean => !isWithin(top, mount) && isWithin(place, mount);
  return isWithin(place, top) && !(await mountPoints()).some(isVolume);
}

const isWithin = (inner: string, outer: string): boolean =>
  path.relative(outer, inner).split('/')[0] !== '..';

async function resolved(file: string): Promise<string> {
  const { dir, base } = path.parse(path.resolve(file));
  return await realpath(file).catch(async () => path.join(await resolved(dir), base));
}

async function mountPoints(): Promise<readonly string[]> {
  // Mesos mounts volumes only on Linux.
  const table = await readFile('/proc/self/mounts', 'utf8').catch(() => '');
  return [...table.matchAll(/^\S+ (\S+)/gm)].map(([, point = '']) =>
    point.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCodePoint(Number.parseInt(code, 8))),
  );
}

/** The key for a spool in a sandbox. Every scheduler of the cluster derives the same one. */
export function spoolKeyOf({ privateKey }: OrderKey): ArchiveKey {
  const material = privateKey.export({ type: 'pkcs8', format: 'der' });
  const key = archiveKeyOf(
    Buffer.from(hkdfSync('sha256', material, '', 'etcd-mesos spool', 32)).toString('hex'),
  );
  assert(key !== null, '32 bytes are a key');
  return key;
}
