import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { unlessAbsent } from './unless-absent.ts';

/** Returns the mount point above or at `folder` that fstab names and that is not mounted, or `null`. */
export async function missingMountOf(folder: string): Promise<string | null> {
  const fstab = await unlessAbsent(readFile('/etc/fstab', 'utf8'));
  return fstab === null ? null : missingMountIn(folder, fstab, await readFile('/proc/self/mounts', 'utf8'));
}

/** @param mounted in the format of fstab */
export function missingMountIn(folder: string, fstab: string, mounted: string): string | null {
  const above = (table: string): readonly string[] =>
    mountPointsIn(table).filter((point) => `${folder}/`.startsWith(`${point}/`));
  const deepest = Math.max(0, ...above(mounted).map(({ length }) => length));
  return above(fstab).find(({ length }) => length > deepest) ?? null;
}

function mountPointsIn(table: string): readonly string[] {
  const character = (_: string, octal: string): string => String.fromCharCode(Number.parseInt(octal, 8));
  return [...table.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm)].map(([, point = '']) =>
    path.resolve(point.replaceAll(/\\([0-7]{3})/g, character)),
  );
}
