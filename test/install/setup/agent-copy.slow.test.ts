import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { agentCopyLines } from '../../../src/install/setup/agent-copy.ts';
import { writeScript } from '../../runtime/artifact/fake-parts.ts';

const KEY = '-----BEGIN KEY-----\nMC4CAQAwBQYDK2Vw\n-----END KEY-----\n';

/** Its agents are folders, and have the `install` of CentOS 7. */
async function withAgents() {
  const home = mkdtempSync(join(tmpdir(), 'etcd-mesos-unit-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const at = (file: string): string => join(home, file);
  for (const folder of ['bin', 'etcd/more', 'a', 'b']) mkdirSync(at(folder), { recursive: true });
  const files = { key: KEY, '-dash': 'one', 'more/file': 'two' };
  for (const [name, text] of Object.entries(files)) writeFileSync(at(`etcd/${name}`), text);

  await writeScript(at('bin/ssh'), `exec sh -c "$(printf %s "$2" | sed "s|/AGENT|${home}/$1|g")"`);
  await writeScript(at('bin/sudo'), 'exec "$@"');
  await writeScript(
    at('bin/install'),
    `for word; do [ "$before" != -t ] || [ -d "$word" ] || exit 1; before=$word; done
    PATH=/usr/bin:/bin exec install "$@"`,
  );
  const [, ...loop] = agentCopyLines('it', [
    {
      from: at('etcd'),
      to: '/AGENT/etc',
      user: userInfo().username,
      names: Object.keys(files),
      identity: 'key',
    },
  ]);
  const copyTo = (agents: string) =>
    spawnSync('sh', ['-c', loop.join('\n')], {
      env: { PATH: `${at('bin')}:/usr/bin:/bin`, AGENTS: agents },
      encoding: 'utf8',
    });
  const giveKey = (agent: string, text: string): void => {
    mkdirSync(at(`${agent}/etc`));
    writeFileSync(at(`${agent}/etc/key`), text);
  };
  return { copyTo, giveKey, read: (file: string) => readFileSync(at(file), 'utf8') };
}

test('the files reach an agent with CentOS 7, whatever their names', async () => {
  const { copyTo, read } = await withAgents();
  expect(copyTo('a')).toMatchObject({ status: 0, stderr: '' });
  expect(['key', '-dash', 'more/file'].map((name) => read(`a/etc/${name}`))).toEqual([KEY, 'one', 'two']);
});

test('a key with other line ends is the same key', async () => {
  const { copyTo, giveKey, read } = await withAgents();
  giveKey('a', `\uFEFF${KEY.replaceAll('\n', '\r\n')}`);
  expect(copyTo('a')).toMatchObject({ status: 0, stderr: '' });
  expect(read('a/etc/key')).toBe(KEY);
});

test('the loop fails if any agent has failed or none is named, and still tries the others', async () => {
  const { copyTo, giveKey, read } = await withAgents();
  giveKey('a', KEY.replace('MC4', 'MC5'));
  expect(copyTo('a b')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/keys of another cluster.*Not copied to: a\n$/s),
  });
  expect([read('a/etc/key') === KEY, read('b/etc/key')]).toEqual([false, KEY]);
  expect(copyTo('').status).not.toBe(0);
});
