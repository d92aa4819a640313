import { once } from 'node:events';
import { createServer } from 'node:http';
import { Command } from 'commander';
import { expect, onTestFinished, test } from 'vitest';
import { describeLocalFollower, findArchiver } from '../../src/cli/backup/find-archiver.ts';
import { freePorts } from '../wait.ts';

async function listenAt(url: string): Promise<void> {
  const server = createServer((_, response) => response.end('{}'));
  onTestFinished(() => void server.close());
  await once(server.listen(Number(new URL(url).port), '127.0.0.1'), 'listening');
}

test('a follower is asked only if no scheduler is named or listens', async () => {
  const [scheduler = '', follower = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const find = (source: 'default' | 'cli'): Promise<string> =>
    findArchiver(new Command().setOptionValueWithSource('scheduler', scheduler, source), follower);
  expect(await find('default')).toBe(scheduler);

  await listenAt(follower);
  expect(await find('default')).toBe(follower);
  expect(await find('cli')).toBe(scheduler);

  await listenAt(scheduler);
  expect(await find('default')).toBe(scheduler);
});

test('`status` can name the follower that runs instead of a scheduler', async () => {
  const [scheduler = '', follower = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const command = new Command().setOptionValueWithSource('scheduler', scheduler, 'default');
  expect(await describeLocalFollower(command, follower)).toBeUndefined();

  await listenAt(follower);
  expect(String(await describeLocalFollower(command, follower))).toMatch(
    new RegExp(`${follower}.*backup status`),
  );
});
