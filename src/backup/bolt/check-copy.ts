import type { ReadableFile } from './file-port.ts';
import { changedWorkFile } from './fill-work-file.ts';
import { readAhead } from './read-ahead.ts';

/** Reads back a work file that the kernel has copied, so that this process has no checksum of it. */
export async function checkCopy(
  original: ReadableFile,
  copy: ReadableFile,
  onRead: (doneBytes: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const copied = readAhead(copy);
  let doneBytes = 0;
  for await (const chunk of readAhead(original)) {
    signal.throwIfAborted();
    onRead(doneBytes);
    const { done, value } = await copied.next();
    if (done === true || !chunk.equals(value)) throw changedWorkFile('copied');
    doneBytes += chunk.length;
  }
  if (doneBytes !== copy.sizeBytes) throw changedWorkFile('copied');
}
