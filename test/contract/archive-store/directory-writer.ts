import { openDirectoryArchiveStore } from '../../../src/runtime/archive/directory-archive-store.ts';

/*
 * Writes and appends to objects until the process is killed. Prints a line after each durable write.
 * Usage: node directory-writer.ts <directory> <run>
 */
const [, , root = '', run = ''] = process.argv;
const signal = new AbortController().signal;
const store = await openDirectoryArchiveStore(root);
let grownBytes = 4;
const grown = await store.growing?.create(`run-${run}/grown`, Buffer.from('head'), signal);
process.stdout.write(`grown run-${run}/grown ${grownBytes}\n`);
for (let at = 0; ; at += 1) {
  const key = `run-${run}/${at % 2 === 0 ? `new-${at}` : 'same'}`;
  await store.put(key, Buffer.alloc(300_000, at % 251), { ifAbsent: at % 2 === 0, signal });
  process.stdout.write(`put ${key} 300000\n`);
  await grown?.append(Buffer.alloc(1000, at % 251));
  grownBytes += 1000;
  process.stdout.write(`grown run-${run}/grown ${grownBytes}\n`);
}
