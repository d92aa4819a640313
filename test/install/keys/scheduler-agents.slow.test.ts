import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, type TestContext, test, vi } from 'vitest';
import { quote } from '../../../src/base/shell-quote.ts';
import { deliverKeys } from '../../../src/install/keys/deliver.ts';
import { readSchedulerKeys } from '../../../src/install/keys/key-sets.ts';
import { readSetup } from '../../../src/install/setup/setup.ts';
import { runCli } from '../../cli/run-cli.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';
import { writeScript } from '../../runtime/artifact/fake-parts.ts';

/** Its `ssh` runs nothing, and notes which agents would get files. Those in the file `dead` do not answer. */
async function newInstall(context: TestContext, runWith: string) {
  const home = temporaryDirectory(context);
  const at = (file: string): string => join(home, file);
  writeFileSync(at('dead'), '');
  await writeScript(
    at('ssh'),
    `cd ${quote(home)}; ! grep -qx "$1" dead && { [ "$(wc -c)" = 0 ] || echo "$1" >>delivered; }`,
  );
  await writeScript(at('dcos'), 'exit 1');
  vi.stubEnv('PATH', `${home}:${process.env['PATH']}`).stubEnv('AGENTS', '').stubEnv('DCOS_URL', undefined);
  const said = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  context.onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks());

  const flags = ['--master=zk://127.0.0.1:1/mesos', '--artifact-image=etcd-mesos:0', '--no-check'];
  const words = ['--config', at('etcd'), '--run-with', runWith, '--archive=/mnt/archive', ...flags];
  expect(await runCli(['init', ...words])).toMatchObject({ code: 0 });

  return {
    at,
    output: (): string => said.mock.calls.map(([text]) => text).join(''),
    /** Returns who has got the keys, and the pattern of the app. */
    deliver: async (names = ''): Promise<readonly string[]> => {
      writeFileSync(at('delivered'), '');
      await deliverKeys(at('etcd'), { agents: names.split(' ').filter(Boolean) });

      const { set } = await readSchedulerKeys(await readSetup(at('etcd')));
      return [readFileSync(at('delivered'), 'utf8').trim().replaceAll('\n', ' '), set.hostPattern];
    },
  };
}

async function listOnDcos(context: TestContext, slaves: readonly object[]): Promise<void> {
  const router = createServer((_, response) => response.end(JSON.stringify({ slaves })));
  await once(router.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void router.close().closeAllConnections());
  vi.stubEnv('DCOS_URL', `http://127.0.0.1:${(router.address() as AddressInfo).port}`);
}

test.for(['dcos', 'marathon'])('with %s, four agents get the keys', async (runWith, context) => {
  const { deliver } = await newInstall(context, runWith);

  expect(await deliver('core@a.1 b c d e f')).toEqual(['core@a.1 b c d', 'a[.]1|b|c|d']);
  expect(await deliver('f e d c b core@a.1')).toEqual(['d c b core@a.1', 'a[.]1|b|c|d']);
  expect(await deliver('new')).toEqual(['', 'a[.]1|b|c|d']);
});

test('few agents all get the keys, until there is a fifth', async (context) => {
  const { at, deliver } = await newInstall(context, 'marathon');

  expect(await deliver('a b c')).toEqual(['a b c', '']);
  expect(await deliver('d')).toEqual(['d', '']);
  expect(await deliver('e')).toEqual(['', 'a|b|c|d']);
  expect(JSON.parse(readFileSync(at('etcd/marathon.json'), 'utf8')).constraints).toEqual([
    ['hostname', 'UNIQUE'],
    ['hostname', 'LIKE', 'a|b|c|d'],
  ]);
});

test('under Marathon, an agent that no longer answers is replaced, and so is a whole site', async (context) => {
  const { at, deliver, output } = await newInstall(context, 'marathon');
  await deliver('a b c d e');

  writeFileSync(at('dead'), 'b\n');
  expect(await deliver('e f')).toEqual(['e', 'a|c|d|e']);
  expect(output()).toContain('b is gone. If it returns, remove /etc/etcd-mesos-etcd there.');

  writeFileSync(at('dead'), 'a\nc\nd\ne\n');
  expect(await deliver('x y')).toEqual(['x y', 'x|y']);
});

test('on DC/OS, the four are spread over the zones, and a retired one is replaced', async (context) => {
  const { deliver } = await newInstall(context, 'dcos');
  const agentOf = (hostname: string, region = 'home') => ({
    hostname,
    domain: { fault_domain: { region: { name: region }, zone: { name: hostname[0] } } },
  });
  const slaves = [agentOf('a0', 'far'), ...['b1', 'b2', 'b3', 'b4', 'c1', 'd1'].map((name) => agentOf(name))];
  await listOnDcos(context, slaves);

  await expect(deliver('v w x y z')).rejects.toThrow('DC/OS has no agents named v, w, x, y');
  expect(await deliver()).toEqual(['b1 c1 d1 b2', 'b1|c1|d1|b2']);

  slaves.pop();
  expect(await deliver()).toEqual(['b1 c1 b2 b3', 'b1|c1|b2|b3']);
});

test('a choice that did not reach the app is made again', async (context) => {
  const { at, deliver } = await newInstall(context, 'marathon');
  await deliver('a b c d e');
  const app = readFileSync(at('etcd/marathon.json'));
  writeFileSync(at('dead'), 'a\n');
  await deliver('e');

  writeFileSync(at('etcd/marathon.json'), app);

  expect(await deliver('e')).toEqual(['e', 'b|c|d|e']);
});

test('an existing install keeps its agents, and so does the operator’s pattern', async (context) => {
  const { at, deliver } = await newInstall(context, 'dcos');
  const options = readFileSync(at('etcd/dcos.json'), 'utf8');

  writeFileSync(at('etcd/dcos.json'), options.replace('"standby"', '"hostname_pattern": "[b-f]", "standby"'));
  expect(await deliver('a b c d e f')).toEqual(['b c d e f', '[b-f]']);

  writeFileSync(at('etcd/dcos.json'), options);
  rmSync(at('etcd/scheduler-agents.json'));
  expect(await deliver('a b c d e f')).toEqual(['a b c d e f', '']);
});
