import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { closePipes, readTextFile } from '../../../src/runtime/machine/text-file.ts';

let directory = '';
beforeAll(() => {
  directory = mkdtempSync(path.join(tmpdir(), 'text-file-'));
});
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => vi.useRealTimers());
const at = (name: string): string => path.join(directory, name);

function createPipe(name: string): string {
  execFileSync('mkfifo', [at(name)]);
  return at(name);
}

describe('a file passed as an option', () => {
  it('can be a pipe whose writer comes later', async () => {
    const reading = readTextFile(createPipe('pipe'));
    const written = once(spawn('sh', ['-c', `printf 'what \\r\\n' > "$0"`, at('pipe')]), 'close');
    expect(await reading).toBe('what \n');
    expect(await written).toEqual([0, null]);
  });

  it('keeps its content if it is a pipe that is written once, also for two readers at a time', async () => {
    const pipe = createPipe('once');
    const readings = Promise.all([readTextFile(pipe), readTextFile(pipe)]);
    spawn('sh', ['-c', 'printf key > "$0"', pipe]);

    expect(await readings).toEqual(['key', 'key']);
    expect(await readTextFile(pipe)).toBe('key');
  });

  it('keeps its content if it is a pipe of the shell', () => {
    const module = new URL('../../../src/runtime/machine/text-file.ts', import.meta.url);
    const script = `const { readTextFile: read } = await import('${module}');
      process.stdout.write((await read('/dev/stdin')) + (await read('/dev/stdin')));`;

    const words = ['-c', 'printf key | "$0" --input-type=module --eval "$1"', process.execPath, script];
    expect(execFileSync('sh', words, { encoding: 'utf8' })).toBe('keykey');
  });

  it('has the new content if it is a pipe that is written again', async () => {
    const pipe = createPipe('renewed');
    for (const content of ['old', 'new']) {
      spawn('sh', ['-c', 'printf "$1" > "$0"', pipe, content]);
      await expect.poll(() => readTextFile(pipe), { timeout: 20_000 }).toBe(content);
    }
  });

  it('blocks no thread while it is a pipe without a writer, and stops being read on abort', async () => {
    const stop = new AbortController();
    // Node.js has four threads for files.
    const readings = ['a', 'b', 'c', 'd', 'e'].map((name) => readTextFile(createPipe(name), stop.signal));
    writeFileSync(at('token'), 'secret');
    expect(await readTextFile(at('token'))).toBe('secret');

    stop.abort();
    await Promise.all(readings.map((reading) => expect(reading).rejects.toThrow('aborted')));
  });

  it('is rejected after a while if it is a pipe without a writer', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const reading = readTextFile(createPipe('forgotten'));
    await vi.waitUntil(() => vi.getTimerCount() > 0, { timeout: 20_000, interval: 10 });

    vi.runAllTimers();
    await expect(reading).rejects.toThrow('is a pipe that was not written and closed within 30 s');
  });

  it('is given up when the program ends, if it is a pipe without a writer', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const reading = readTextFile(createPipe('left'));
    await vi.waitUntil(() => vi.getTimerCount() > 0, { timeout: 20_000, interval: 10 });

    closePipes();
    await expect(reading).rejects.toThrow('Premature close');
    expect(vi.getTimerCount()).toBe(0);
  });

  it('is rejected if it is a pipe that never ends', async () => {
    const reading = readTextFile(createPipe('endless'));
    const ended = once(spawn('sh', ['-c', 'exec yes > "$0"', at('endless')]), 'close');
    await expect(reading).rejects.toThrow('endless is larger than 1 MiB');
    await ended;
  });

  it('is rejected if it is a directory, a device, missing or too large', async () => {
    writeFileSync(at('large'), '');
    truncateSync(at('large'), 50 * 1024 ** 3);
    await expect(readTextFile(at('large'))).rejects.toThrow('large is larger than 1 MiB');
    await expect(readTextFile(directory)).rejects.toThrow(`${directory} is not a regular file`);
    await expect(readTextFile('/dev/zero')).rejects.toThrow('/dev/zero is not a regular file');
    await expect(readTextFile(at('nowhere'))).rejects.toThrow('ENOENT');
  });

  it('is named in the error if it is not text', async () => {
    writeFileSync(at('old'), Buffer.from('Zürich', 'latin1'));
    await expect(readTextFile(at('old'))).rejects.toThrow(`${at('old')} is not text in UTF-8`);
  });
});
