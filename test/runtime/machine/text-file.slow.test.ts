import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readTextFile } from '../../../src/runtime/machine/text-file.ts';

let directory = '';
beforeAll(() => {
  directory = mkdtempSync(path.join(tmpdir(), 'text-file-'));
});
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string): string => path.join(directory, name);

describe('a file passed as an option', () => {
  it('can be a pipe with a slow writer', async () => {
    execFileSync('mkfifo', [at('pipe')]);
    const reading = readTextFile(at('pipe'));
    const written = once(spawn('sh', ['-c', `printf 'what \\r\\n' > "$0"`, at('pipe')]), 'close');
    expect(await reading).toBe('what \n');
    expect(await written).toEqual([0, null]);
  });

  it('stops being read on abort if it is a pipe with no data', async () => {
    execFileSync('mkfifo', [at('silent')]);
    const stop = new AbortController();
    const reading = readTextFile(at('silent'), stop.signal);
    stop.abort(new Error('stopped'));
    await expect(reading).rejects.toThrow('stopped');
  });

  it('is rejected after a while if it is a pipe without a writer', async () => {
    execFileSync('mkfifo', [at('forgotten')]);
    await expect(readTextFile(at('forgotten'))).rejects.toThrow('is a pipe that has no writer');
  });

  it('is rejected if it is a directory, a device, missing or too large', async () => {
    writeFileSync(at('large'), '');
    truncateSync(at('large'), 50 * 1024 ** 3);
    await expect(readTextFile(at('large'))).rejects.toThrow('large is larger than 1 MiB');
    await expect(readTextFile(directory)).rejects.toThrow('is a directory, not a file');
    await expect(readTextFile('/dev/zero')).rejects.toThrow('/dev/zero is a device, not a file');
    await expect(readTextFile(at('nowhere'))).rejects.toThrow('ENOENT');
  });

  it('is named in the error if it is not text', async () => {
    writeFileSync(at('old'), Buffer.from('Zürich', 'latin1'));
    await expect(readTextFile(at('old'))).rejects.toThrow(
      `${at('old')} contains an invalid UTF-8 byte (0xFC) in line 1, column 2`,
    );
  });
});
