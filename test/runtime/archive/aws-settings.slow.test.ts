import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { problemsOfAwsSettings, readAwsSettings } from '../../../src/runtime/archive/aws-settings.ts';

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(path.join(tmpdir(), 'aws-settings-'));
  vi.stubEnv('HOME', directory);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(directory, { recursive: true });
});

function fileOf(variable: string, content: Buffer | string): string {
  const file = path.join(directory, variable);
  writeFileSync(file, content);
  vi.stubEnv(variable, file);
  return file;
}

test('a line break at the end of a key is removed', async () => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'AKIA\n');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'secret\r');
  await readAwsSettings();
  expect([process.env['AWS_ACCESS_KEY_ID'], process.env['AWS_SECRET_ACCESS_KEY']]).toEqual([
    'AKIA',
    'secret',
  ]);
  expect(problemsOfAwsSettings()).toEqual([]);
});

test('an unreadable file and an unknown profile are reported', async () => {
  const credentials = fileOf('AWS_SHARED_CREDENTIALS_FILE', Buffer.from('[a]\nkey=\xe9', 'latin1'));
  fileOf('AWS_CONFIG_FILE', '[profile prod]\nregion = eu-central-1\n');
  vi.stubEnv('AWS_PROFILE', 'pord');
  await readAwsSettings();
  expect(problemsOfAwsSettings()).toEqual([
    `${credentials} cannot be read: ${credentials} contains an invalid UTF-8 byte (0xE9) in line 2, column 5`,
    'there is no AWS profile pord (AWS_PROFILE)',
  ]);
});

test('the client does not wait for a pipe without a writer', async () => {
  const pipe = path.join(directory, 'pipe');
  execFileSync('mkfifo', [pipe]);
  vi.stubEnv('AWS_CONFIG_FILE', pipe);
  await readAwsSettings();
  expect(problemsOfAwsSettings()).toEqual([expect.stringContaining('is a pipe that has no writer')]);
});
