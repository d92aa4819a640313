import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, type TestContext, test, vi } from 'vitest';
import { lineOf } from '../../../src/base/shell-quote.ts';
import { deliverKeys } from '../../../src/install/keys/deliver.ts';
import { saveKeySets } from '../../../src/install/keys/key-sets.ts';
import { inspectAgentKeys } from '../../../src/install/keys/start-keys.ts';
import { readSetup } from '../../../src/install/setup/setup.ts';
import type { Step } from '../../../src/install/start/platform.ts';
import { runCli } from '../../cli/run-cli.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { writeScript } from '../../runtime/artifact/fake-parts.ts';
import { holdMounts, OWN_ETC } from '../../start/hosts.ts';

const USER = 'etcd-mesos-etcd';
const FOLDER = '/etc/etcd-mesos-etcd';
const KEYS = ['archive.key', 'order-key.pem', 'roles', 'zk.auth'];
const DELIVERED = [...KEYS, 'service-name'].toSorted();

/** The agents a and b have their own /etc, and the `install` of CentOS 7. The agent `dead` never answers. */
async function openAgents(context: TestContext, runWith = 'dcos') {
  skipUnless(context, process.getuid?.() === 0, 'root');
  skipWithout(context, 'useradd');
  const home = mkdtempSync(join(tmpdir(), 'etcd-mesos-keys-'));
  context.onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  chmodSync(home, 0o755);
  const at = (file: string): string => join(home, file);
  for (const folder of ['bin', 'archive']) mkdirSync(at(folder));

  const logins = ['dead) exec sleep 600 ;;'];
  for (const name of ['a', 'b'])
    logins.push(`${name}) exec ${lineOf(await holdMounts(context, at(name), OWN_ETC))} sh -c "$2" ;;`);
  await writeScript(at('bin/ssh'), `case \${1#*@} in ${logins.join(' ')} esac`);
  await writeScript(at('bin/dcos'), 'exit 1');
  await writeScript(
    at('bin/install'),
    `for word; do [ "$before" != -t ] || [ -d "$word" ] || exit 1; before=$word; done
    PATH=/usr/bin:/bin exec install "$@"`,
  );
  vi.stubEnv('PATH', `${at('bin')}:${process.env['PATH']}`);
  vi.stubEnv('AGENTS', 'a b');
  vi.stubEnv('DCOS_URL', undefined);
  const said = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  context.onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks());

  const on = (agent: string, script: string): string => {
    const { status, stdout, stderr } = spawnSync('ssh', [agent, `set -e; ${script}`], { encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stdout.trim();
  };
  const init = async (name: string): Promise<string> => {
    const flags = ['--master=zk://127.0.0.1:1/mesos', '--artifact-image=etcd-mesos:0', '--no-check'];
    const words = ['--config', at(name), '--run-with', runWith, '--archive', at('archive'), ...flags];
    const { code, stdout, stderr } = await runCli(['init', ...words]);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const printed = await init('etcd');
  const edit = (file: string, change: (values: Record<string, object>) => object): void =>
    writeFileSync(at(file), JSON.stringify(change(JSON.parse(readFileSync(at(file), 'utf8')))));

  return {
    at,
    on,
    init,
    edit,
    printed,
    output: (): string => said.mock.calls.map(([text]) => text).join(''),
    readBy: (user: string, agent = 'a', folder = FOLDER): readonly string[] => {
      const cat = `setpriv --reuid ${user} --regid "$(id -g ${user})" --clear-groups cat "./$file"`;
      const script = `cd ${folder}; for file in *; do if ${cat} >/dev/null 2>&1; then echo "$file"; fi; done`;
      return on(agent, script).split('\n').filter(Boolean).toSorted();
    },
    /** Makes the directory, the agents and the archive those of a scheduler that runs as nobody. */
    giveToNobody(): void {
      if (runWith === 'marathon') edit('etcd/marathon.json', (app) => ({ ...app, user: 'nobody' }));
      else edit('etcd/dcos.json', (all) => ({ ...all, scheduler: { ...all['scheduler'], user: undefined } }));

      const install = `mkdir ${FOLDER}; cd ${at('etcd')}; install -o nobody -m 400 -t ${FOLDER} ${KEYS.join(' ')}`;
      for (const agent of ['a', 'b']) on(agent, `${install}; install -o nobody -m 400 roles ${FOLDER}/old`);
      on('a', `cd ${at('archive')}; touch archive.json; chown -R nobody .; chmod -R go= .`);
    },
  };
}

async function run(steps: readonly Step[]): Promise<void> {
  for (const step of steps) await step.run();
}

test('the keys and the empty archive go to a user with one ID on all agents, and never to nobody', async (context) => {
  const { at, on, readBy } = await openAgents(context);
  on('b', 'useradd --system another');

  await deliverKeys(at('etcd'));
  await deliverKeys(at('etcd'));

  for (const agent of ['a', 'b']) {
    expect([readBy(USER, agent), readBy('nobody', agent)]).toEqual([DELIVERED, []]);
    expect(on(agent, `stat -c %U ${at('archive')}; cat ${FOLDER}/service-name`)).toBe(`${USER}\n/etcd`);
  }
  expect(existsSync(at('etcd/hand-over.json'))).toBe(false);
});

test('the loop that init prints does the same, and fails if any agent has failed or none is named', async (context) => {
  const { printed, on, readBy } = await openAgents(context);
  const [loop = ''] = /^ *failed=$.*?^ *done$/ms.exec(printed) ?? [];
  const copyTo = (AGENTS: string) =>
    spawnSync('sh', ['-c', loop], { env: { ...process.env, AGENTS }, encoding: 'utf8' });
  on('a', `mkdir ${FOLDER}; echo other >${FOLDER}/order-key.pem`);

  expect(copyTo('a b')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/keys of another cluster.*Not copied to: a\n$/s),
  });
  expect([on('a', `ls ${FOLDER}`), readBy(USER, 'b')]).toEqual(['order-key.pem', DELIVERED]);
  expect(copyTo('').status).not.toBe(0);
});

test('an agent that does not answer is named with the command for it, and the others get their keys', async (context) => {
  const { at, readBy, output } = await openAgents(context);
  const agents = ['dead', '-oProxyCommand=x', 'core@b'];

  await expect(deliverKeys(at('etcd'), { agents, timeoutMs: 10_000 })).rejects.toMatchObject({
    message: 'the keys were not delivered to dead, -oProxyCommand=x',
    hint: expect.stringContaining(`etcd-mesos deliver --config ${at('etcd')} dead`),
  });
  expect(output()).toMatch(/dead: no end within 10 ?s.*this is no SSH address/s);
  expect(readBy(USER, 'b')).toEqual(DELIVERED);
});

test('a key with other line ends is the same key, but another directory or name is refused', async (context) => {
  const { at, on, init, edit, output } = await openAgents(context);
  const key = readFileSync(at('etcd/order-key.pem'), 'utf8');
  writeFileSync(at('windows.pem'), `\uFEFF${key.replaceAll('\n', '\r\n')}`);
  on('a', `mkdir ${FOLDER}; cp ${at('windows.pem')} ${FOLDER}/order-key.pem`);
  await deliverKeys(at('etcd'));

  await init('second');
  await expect(deliverKeys(at('second'))).rejects.toThrow('not delivered to a, b');
  edit('etcd/options.json', (options) => ({ ...options, 'framework-name': 'renamed' }));
  await expect(deliverKeys(at('etcd'))).rejects.toThrow('not delivered to a, b');

  expect(output()).toContain(`b: This agent has the keys of another cluster in ${FOLDER}.`);
  expect(on('a', `cat ${FOLDER}/order-key.pem ${FOLDER}/service-name`)).toBe(`${key}/etcd`);
});

test('another package’s keys go to its own user, and only to the agents that may run it', async (context) => {
  const { at, on, readBy } = await openAgents(context);
  const names = ['-dash', 'more/file'];
  mkdirSync(at('etcd/kubernetes/more'), { recursive: true });
  for (const name of names) writeFileSync(at(`etcd/kubernetes/${name}`), name);
  const place = { from: at('etcd/kubernetes'), onAgents: '/etc/kube keys', hostPattern: 'b|c' };
  const files = names.map((file) => ({ file, secret: '' }));
  await saveKeySets(at('etcd'), [{ app: '/kube', service: '/kube', user: 'kube', files, ...place }]);

  await deliverKeys(at('etcd'), { agents: ['a', 'core@b'] });

  const folder = '"/etc/kube keys"';
  expect([readBy('kube', 'b', folder), readBy('kube', 'b', `${folder}/more`)]).toEqual([
    ['-dash', 'service-name'],
    ['file'],
  ]);
  expect([readBy('kube', 'b'), readBy(USER, 'b', folder)]).toEqual([[], []]);
  on('a', `test ! -e ${folder}`);
});

test('backups, other files and a bare mount point keep their owner', async (context) => {
  const { at, on, output } = await openAgents(context);
  const deliverAfter = async (script: string): Promise<string> => {
    on('a', `cd ${at('archive')}; ${script}`);
    await deliverKeys(at('etcd'), { agents: ['a'] });
    return on('a', `cd ${at('archive')}; stat -c %U .; ls -A`);
  };

  expect(await deliverAfter('touch archive.json')).toBe('root\narchive.json');
  expect(await deliverAfter('mv archive.json other')).toBe('root\nother');
  expect(await deliverAfter('rm other; echo "server:/ $PWD nfs defaults 0 0" >>/etc/fstab')).toBe('root');
  expect(output()).toMatch(/For a restore, run: chown.*must be able to write there.*not mounted/s);
});

test.for(['dcos', 'marathon'])(
  'with %s, nobody keeps the keys and the backups until the new scheduler runs',
  async (runWith, context) => {
    const { at, on, readBy, giveToNobody } = await openAgents(context, runWith);
    const inspect = async (user: string) => await inspectAgentKeys(await readSetup(at('etcd')), user, null);
    const owners = (): string => on('a', `stat -c %U ${at('archive')} ${at('archive/archive.json')}`);
    giveToNobody();
    expect(await inspect('nobody')).toMatchObject({
      notes: [expect.stringContaining('etcd-mesos deliver --config')],
      prepare: [],
      tidy: [],
    });

    await deliverKeys(at('etcd'));
    await run((await inspect('nobody')).prepare);
    expect([readBy(USER), readBy('nobody'), readBy('daemon')]).toEqual([
      DELIVERED,
      [...DELIVERED, 'old'].toSorted(),
      [],
    ]);
    expect(owners()).toBe('nobody\nnobody');

    // A start that was interrupted after the restart has left only this to do.
    await run((await inspect(USER)).tidy);
    for (const agent of ['a', 'b']) {
      expect(readBy('nobody', agent)).toEqual([]);
      expect(readBy(USER, agent)).toEqual(expect.arrayContaining(DELIVERED));
    }
    expect(owners()).toBe(`${USER}\n${USER}`);
    expect(await inspect(USER)).toMatchObject({ notes: [], prepare: [], tidy: [] });
  },
);

test('the scheduler stays nobody if root cannot hand its backups over', async (context) => {
  const { at, on, output, giveToNobody } = await openAgents(context);
  giveToNobody();
  const before = readFileSync(at('etcd/dcos.json'), 'utf8');
  on('a', `mount --bind -o ro ${at('archive')} ${at('archive')}`);

  await expect(deliverKeys(at('etcd'))).rejects.toThrow('not delivered to a');

  expect(output()).toContain(`a: Root cannot give ${at('archive')} to ${USER}.`);
  expect(readFileSync(at('etcd/dcos.json'), 'utf8')).toBe(before);
});

test('a hand-over that an agent has missed stays due', async (context) => {
  const { at, on, readBy, output, giveToNobody } = await openAgents(context);
  const tidy = async () => await run((await inspectAgentKeys(await readSetup(at('etcd')), USER, null)).tidy);
  giveToNobody();
  await deliverKeys(at('etcd'));

  on('a', `mount --bind -o ro ${FOLDER} ${FOLDER}`);
  await tidy();
  expect(output()).toContain('can still read its keys on a.');
  expect(readBy('nobody', 'b')).toEqual([]);

  on('a', `umount ${FOLDER}`);
  await tidy();
  expect([readBy('nobody', 'a'), existsSync(at('etcd/hand-over.json'))]).toEqual([[], false]);
});

test('on DC/OS, a delivery hands the keys over only once Marathon runs the app as their user', async (context) => {
  const { at, readBy, giveToNobody } = await openAgents(context);
  let app = {};
  const marathon = createServer((_, response) => response.end(JSON.stringify({ app })));
  await once(marathon.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void marathon.close().closeAllConnections());
  vi.stubEnv('DCOS_URL', `http://127.0.0.1:${(marathon.address() as AddressInfo).port}`);
  const deliverWhile = async (user: string, version: string): Promise<readonly string[]> => {
    app = { user, version: '2', tasks: [{ state: 'TASK_RUNNING', host: 'a', ports: [1], version }] };
    await deliverKeys(at('etcd'), { agents: ['a'] });
    return readBy('nobody');
  };
  giveToNobody();

  expect(await deliverWhile('nobody', '2')).toContain('order-key.pem');
  expect(await deliverWhile(USER, '1')).toContain('order-key.pem');
  expect(await deliverWhile(USER, '2')).toEqual([]);
});
