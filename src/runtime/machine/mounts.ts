import { readFile, readlink } from 'node:fs/promises';
import path from 'node:path';
import { unlessAbsent } from './unless-absent.ts';

export interface Mount {
  readonly id: string;
  readonly parentId: string;
  readonly point: string;
  readonly type: string;
  /** Such as `/dev/sda1`, or a dataset of ZFS. */
  readonly source: string;
  /** The major and minor number, such as `8:1`. */
  readonly device: string;
}

export async function readMounts(): Promise<readonly Mount[]> {
  return parseMountInfo(await readFile('/proc/self/mountinfo', 'utf8'));
}

export function parseMountInfo(text: string): readonly Mount[] {
  const lines = text.matchAll(/^(\d+) (\d+) (\S+) \S+ (\S+) .*? - (\S+) (\S*)/gm);
  return Array.from(lines, ([, id = '', parentId = '', device = '', point = '', type = '', source = '']) => ({
    id,
    parentId,
    point: unescapePath(point),
    type,
    source: unescapePath(source),
    device,
  }));
}

const unescapePath = (text: string): string =>
  text.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));

const isAtOrBelow = (folder: string, point: string): boolean =>
  point === '/' || `${folder}/`.startsWith(`${point}/`);

/**
 * The list also has mounts that a later one covers. So this walks down as the kernel does: from each mount into the
 * first of its children that the path meets.
 * @param folder after its links
 */
export function mountAt(folder: string, mounts: readonly Mount[]): Mount | undefined {
  const onPath = mounts
    .filter(({ point }) => isAtOrBelow(folder, point))
    .toSorted((one, other) => one.point.length - other.point.length);

  const enter = (mount: Mount): Mount => {
    const child = onPath.find((other) => other !== mount && other.parentId === mount.id);
    return child === undefined ? mount : enter(child);
  };
  return onPath[0] && enter(onPath[0]);
}

/**
 * Returns the mount point above or at `folder` that fstab names and that is not mounted, or `null`.
 * @param folder after its links
 */
export async function missingMountOf(folder: string): Promise<string | null> {
  const fstab = await unlessAbsent(readFile('/etc/fstab', 'utf8'));
  return fstab === null ? null : await missingMountIn(folder, fstab, await readMounts());
}

/** A look at one of these may hang, or set off a mount. */
const REMOTE_TYPE = /^(nfs|cifs|smb|9p|fuse|ceph|lustre|afs|gfs|ocfs|beegfs|gpfs|autofs)/;

export async function missingMountIn(
  folder: string,
  fstab: string,
  mounts: readonly Mount[],
): Promise<string | null> {
  const mounted = mountAt(folder, mounts)?.point ?? '/';
  const isLocal = (name: string): boolean => !REMOTE_TYPE.test(mountAt(name, mounts)?.type ?? '');

  for (const [, named = ''] of fstab.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm)) {
    // mount(8) follows the links in a mount point.
    const point = await followLinks(unescapePath(named), isLocal);
    if (isAtOrBelow(folder, point) && point.length > mounted.length) return point;
  }
  return null;
}

/** As in Linux. */
const LINKS_MAX = 40;

/**
 * Like `realpath -m`, it also follows a link whose target is missing, as it is while a disk is not mounted.
 * @param mayLook whether a path is looked at. Otherwise it counts as no link.
 */
export async function followLinks(
  absolute: string,
  mayLook: (name: string) => boolean = () => true,
): Promise<string> {
  const rest = absolute.split('/');
  let resolved = '/';
  let links = 0;
  for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
    const next = path.join(resolved, name);
    const target = links < LINKS_MAX && mayLook(next) ? await readlink(next).catch(() => null) : null;
    if (target === null) {
      resolved = next;
      continue;
    }

    links += 1;
    rest.unshift(...target.split('/'));
    if (path.isAbsolute(target)) resolved = '/';
  }
  return resolved;
}
