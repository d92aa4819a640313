import { statfs } from 'node:fs/promises';

/** Returns the free disk space in bytes. Returns `Infinity` for network file systems that report no size. */
export async function freeBytesAt(directory: string): Promise<number> {
  const { blocks, bavail, bfree, bsize } = await statfs(directory);
  if (blocks === 0) return Number.POSITIVE_INFINITY;
  return (process.geteuid?.() === 0 ? bfree : bavail) * bsize;
}

export const sizeText = (bytes: number): string => `${Math.ceil(bytes / 1024 ** 2)} MiB`;
