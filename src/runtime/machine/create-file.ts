import { randomUUID } from 'node:crypto';
import { link, unlink } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { syncDirectory, writeSynced } from '../../member/durable-file.ts';

/** Creates a file atomically, so that readers never see a part of it. Rejects with EEXIST if the file exists. */
export async function createFile(file: string, text: string): Promise<void> {
  const draft = `${file}.${randomUUID()}`;
  try {
    await writeSynced(draft, 'wx', text);
    await link(draft, file);
  } finally {
    await unlink(draft).catch(() => undefined);
  }
  await syncDirectory(dirname(resolve(file)));
}
