import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createJournalReader, createJournalWriter } from '../../../src/local/containers/journal.ts';
import { createJsonLineReader, toJsonLine } from '../../../src/local/messages/json-lines.ts';

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-journal-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

test('a reader returns only complete lines, each once', () => {
  const path = join(directory, 'journal');
  const read = createJournalReader(path);
  expect(read()).toEqual([]);
  const append = createJournalWriter(path);
  append({ event: { kind: 'starting', executorPid: 7 } });
  appendFileSync(path, '{"event":{"kind":"health",');
  expect(read()).toEqual([{ event: { kind: 'starting', executorPid: 7 } }]);
  appendFileSync(path, '"healthy":true}}\n');
  expect(read()).toEqual([{ event: { kind: 'health', healthy: true } }]);
  expect(read()).toEqual([]);
  expect(createJournalReader(path)()).toHaveLength(2);
});

test('values are parsed correctly however the stream is split into chunks', () => {
  const values = [{ text: 'zwölf\n' }, [1, 2], 'ü'];
  const bytes = Buffer.from(values.map(toJsonLine).join(''));
  for (let size = 1; size <= bytes.length; size += 1) {
    const seen: unknown[] = [];
    const read = createJsonLineReader((value) => seen.push(value));
    for (let start = 0; start < bytes.length; start += size) read(bytes.subarray(start, start + size));
    expect(seen).toEqual(values);
  }
});

test('a stream that is not JSON lines is rejected', () => {
  const read = createJsonLineReader(() => undefined);
  expect(() => read(Buffer.from('GET / HTTP/1.1\n'))).toThrow(SyntaxError);
  const endless = createJsonLineReader(() => undefined);
  const chunk = Buffer.alloc(9 * 1024 * 1024, 0x20);
  endless(chunk);
  expect(() => endless(chunk)).toThrow(RangeError);
});
