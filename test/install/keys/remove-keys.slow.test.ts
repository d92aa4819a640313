import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, type TestContext, test, vi } from 'vitest';
import { lineOf } from '../../../src/base/shell-quote.ts';
import { deliverKeys } from '../../../src/install/keys/deliver.ts';
import { type KeySet, saveKeySets } from '../../../src/install/keys/key-sets.ts';
import { type RemovalRequest, removeKeys } from '../../../src/install/keys/remove-keys.ts';
import { runCli } from '../../cli/run-cli.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { writeScript } from '../../runtime/artifact/fake-parts.ts';
import { holdProcesses, OWN_ETC } from '../../start/hosts.ts';

const ETCD = 'etcd-mesos-etcd';
const KUBERNETES = 'etcd-mesos-kubernetes';
const NODES = 'etcd-mesos-kubernetes-node';
const ALL = [ETCD, KUBERNETES, NODES];
const NODE_HOME = '/var/lib/kubernetes-node';

/** The agents a and b have their own /etc, /var/lib and processes. Both have the keys of etcd and of a Kubernetes. */
async function openSite(context: TestContext, runWith = 'dcos') {
  skipUnless(context, process.getuid?.() === 0, 'root');
  skipWithout(context, 'useradd', 'userdel', 'flock');
  const home = mkdtempSync(join(tmpdir(), 'etcd-mesos-removal-'));
  context.onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  chmodSync(home, 0o755);
  const at = (file: string): string => join(home, file);
  for (const folder of ['bin', 'archive']) mkdirSync(at(folder));

  const logins: string[] = [];
  for (const name of ['a', 'b']) {
    const enter = await holdProcesses(context, at(name), `${OWN_ETC}; mount -t tmpfs own /var/lib`);
    logins.push(`${name}) echo Welcome; exec ${lineOf(enter)} sh -c "$2" ;;`);
  }
  await writeScript(
    at('bin/ssh'),
    `[ ! -e ${at('off-')}"$1" ] || { echo "No route to host" >&2; exit 255; }; case $1 in ${logins.join(' ')} esac`,
  );
  await writeScript(at('bin/dcos'), 'exit 1');

  const dcos = { status: 200, apps: [] as readonly object[] | undefined, agents: ['a', 'b'] };
  const server = createServer(({ url = '' }, response) => {
    if (url.endsWith('/slaves'))
      response.end(JSON.stringify({ slaves: dcos.agents.map((hostname) => ({ hostname })) }));
    else
      response
        .writeHead(url.endsWith('/v2/apps') ? dcos.status : 404)
        .end(JSON.stringify({ apps: dcos.apps }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  vi.stubEnv('PATH', `${at('bin')}:${process.env['PATH']}`);
  vi.stubEnv('AGENTS', runWith === 'dcos' ? undefined : 'a b');
  vi.stubEnv('DCOS_URL', url);
  const said = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  context.onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks());

  const on = (agent: string, script: string): string => {
    const { status, stdout, stderr } = spawnSync('ssh', [agent, `set -e; ${script}`], { encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stdout.replace('Welcome', '').trim();
  };
  const init = async (name: string): Promise<void> => {
    const flags = ['--master=zk://127.0.0.1:1/mesos', '--artifact-image=etcd-mesos:0', '--no-check'];
    const words = ['--config', at(name), '--run-with', runWith, '--archive', at('archive'), ...flags];
    const { code, stderr } = await runCli(['init', ...words]);
    expect(code, stderr).toBe(0);
  };
  const createKubernetes = (name: string): readonly KeySet[] => {
    const from = at(`etcd/${name}`);
    mkdirSync(join(from, 'node'), { recursive: true });
    for (const file of ['ca.crt', 'ca.key', 'node/ca.crt', 'node/bootstrap.pem'])
      writeFileSync(join(from, file), `${file.replace('node/', '')} of ${name}`);

    const setOf = (app: string, key: string) => ({
      app: `/${app}`,
      service: `/${name}`,
      onAgents: `/etc/etcd-mesos-${app}`,
      hostPattern: '',
      files: ['ca.crt', key].map((file) => ({ file, secret: '' })),
      identity: 'ca.crt',
    });
    return [
      { ...setOf(name, 'ca.key'), from, user: KUBERNETES },
      { ...setOf(`${name}-node`, 'bootstrap.pem'), from: join(from, 'node'), user: 'root' },
    ];
  };

  await init('etcd');
  const sets = createKubernetes('kubernetes');
  await saveKeySets(at('etcd'), sets);
  await deliverKeys(at('etcd'));

  const linesOf = (agent: string, script: string): readonly string[] =>
    on(agent, `${script} | grep ^etcd-mesos | LC_ALL=C sort`).split('\n').filter(Boolean);
  return {
    at,
    on,
    url,
    dcos,
    init,
    sets,
    createKubernetes,
    output: (): string => said.mock.calls.map(([text]) => text).join(''),
    folders: (agent = 'a') => linesOf(agent, 'ls /etc'),
    users: (agent = 'a') => linesOf(agent, 'cut -d : -f 1 /etc/passwd'),
    groups: (agent = 'a') => linesOf(agent, 'cut -d : -f 1 /etc/group'),
    remove: (request: Partial<RemovalRequest> = {}, directory = 'etcd') =>
      removeKeys(at(directory), { agents: [], confirm: async () => true, ...request }),
    /** Starts a process behind these words, and returns what ends it. */
    async runOn(agent: string, words: string): Promise<() => Promise<unknown>> {
      const child = spawn('ssh', [agent, `exec ${words} sh -c 'echo started >&2; exec cat'`]);
      await once(child.stderr, 'data');
      return () => {
        child.stdin.end();
        return once(child, 'exit');
      };
    },
    leaveDeadNode(agent: string, authority: string, folder = NODE_HOME): void {
      on(
        agent,
        `mkdir -p ${folder}/running-node/var/lib/kubelet/pki; cd ${folder}; touch lock; cd running-node
        cp ${at(`etcd/${authority}/ca.crt`)} .; touch cgroups bootstrap.pem var/lib/kubelet/pki/client.pem`,
      );
    },
  };
}

test('the keys and the users go, the backups and their owner stay, and a delivery brings all back', async (context) => {
  const { at, on, folders, users, groups, remove, output } = await openSite(context);
  const backup = at('archive/archive.json');
  const describe = (): string =>
    on('a', `stat -c '%n %u %a %s' ${at('archive')} ${backup} /etc/etcd-mesos-*/*`);
  on('a', `install -o ${ETCD} -m 600 /etc/passwd ${backup}`);
  const before = describe();

  await remove();
  await remove({ confirm: () => expect.unreachable() });

  for (const agent of ['a', 'b'])
    expect([folders(agent), users(agent), groups(agent)]).toEqual([[], [ETCD], [ETCD]]);
  expect(output()).toContain(`b: keep the user ${ETCD}, because it may own backups in ${at('archive')}`);

  await deliverKeys(at('etcd'));
  expect([describe(), users()]).toEqual([before, [ETCD, KUBERNETES]]);
});

test('the owner of the backups goes once they are gone, but not while they are only unmounted', async (context) => {
  const { at, on, users, remove } = await openSite(context);
  on('a', `chown root ${at('archive')}; echo "server:/ ${at('archive')} nfs defaults 0 0" >>/etc/fstab`);

  await remove({ agents: ['a'] });
  rmSync(at('archive'), { recursive: true });
  await remove({ agents: ['b'] });

  expect([users('a'), users('b')]).toEqual([[ETCD], []]);
});

const HIDES_ETCD = { KUBE_HIDDEN_PATHS: `/etc/${ETCD}` };

test.for([
  ['etcd, scaled to 0', [{ id: '/etcd', instances: 0 }], [ETCD]],
  [
    'Kubernetes',
    [{ id: '/kubernetes' }, { id: '/kubernetes-first-node', env: HIDES_ETCD }],
    [KUBERNETES, NODES],
  ],
  ['a control plane without a node', [{ id: '/kubernetes' }], [KUBERNETES, NODES]],
  ['nodes of another name', [{ id: '/more', env: { KUBE_SECRETS_DIR: `/etc/${NODES}` } }], [NODES]],
  [
    'a scheduler of another name',
    [{ id: '/x', container: { volumes: [{ hostPath: `/etc/${ETCD}/` }] } }],
    [ETCD],
  ],
] as const)('what is still installed keeps its keys: %s', async ([, apps, kept], context) => {
  const { dcos, folders, remove } = await openSite(context);
  dcos.apps = apps;

  await remove();

  expect([folders('a'), folders('b')]).toEqual([kept, kept]);
});

test.for(['dcos', 'marathon'])(
  'with %s, nothing goes unless Marathon lists its apps',
  async (runWith, context) => {
    const { url, dcos, folders, remove } = await openSite(context, runWith);
    const request = { marathon: runWith === 'dcos' ? undefined : url };

    for (const answer of [{ status: 503 }, { status: 404 }, { status: 200, apps: undefined }]) {
      Object.assign(dcos, answer);
      await expect(remove(request)).rejects.toThrow('does not list its apps');
    }
    dcos.apps = [{ id: runWith === 'dcos' ? '/etcd' : `/${ETCD}` }, { id: '/kubernetes' }];
    await expect(remove(request)).rejects.toThrow('no uninstalled service');
    expect(folders()).toEqual(ALL);

    dcos.apps = [];
    await remove(request);
    expect(folders()).toEqual([]);
  },
);

test('a task that Marathon does not know keeps its keys on all agents', async (context) => {
  const { folders, remove, runOn, output } = await openSite(context);
  const end = await runOn('b', 'env MARATHON_APP_ID=/etcd');

  await expect(remove()).rejects.toThrow('keys may remain on a, b');
  expect([folders('a'), folders('b')]).toEqual([[ETCD], [ETCD]]);
  expect(output()).toContain('a task of /etcd still runs on b');

  await end();
  await remove();
  expect(folders()).toEqual([]);
});

test('another cluster of the same name keeps its keys and its user', async (context) => {
  const { at, on, init, users, remove, output } = await openSite(context);
  const files = (): string => on('a', `sha256sum /etc/${ETCD}/*`);
  const before = files();
  await init('second');
  writeFileSync(at('second/roles'), readFileSync(at('etcd/roles')));
  rmSync(at('archive'), { recursive: true });

  await remove({}, 'second');

  expect([files(), users()]).toEqual([before, [ETCD, KUBERNETES]]);
  expect(output()).toContain(`a: keep /etc/${ETCD}, which is not from ${at('second')}`);
});

test('a second Kubernetes keeps its keys, its dead node and the user that both have', async (context) => {
  const { at, on, dcos, sets, createKubernetes, leaveDeadNode, folders, users, remove } =
    await openSite(context);
  await saveKeySets(at('etcd'), [
    ...sets,
    ...createKubernetes('blue').map((set) => ({ ...set, hostPattern: 'a' })),
  ]);
  await deliverKeys(at('etcd'), { agents: ['a'] });
  leaveDeadNode('a', 'blue');
  dcos.apps = [{ id: '/etcd' }, { id: '/blue' }];

  await remove();

  expect(folders()).toEqual(['etcd-mesos-blue', 'etcd-mesos-blue-node', ETCD]);
  expect([users('a'), users('b')]).toEqual([
    [ETCD, KUBERNETES],
    [ETCD, KUBERNETES],
  ]);
  on('a', `test -e ${NODE_HOME}/running-node/bootstrap.pem`);
});

test('a file of which the directory has no copy stays, with those that mark its folder', async (context) => {
  const { at, on, users, folders, remove, output } = await openSite(context);
  const list = (folder: string): readonly string[] => on('a', `LC_ALL=C ls /etc/${folder}`).split('\n');
  rmSync(at('etcd/kubernetes/ca.key'));
  rmSync(at('etcd/kubernetes/node/ca.crt'));
  writeFileSync(at('etcd/archive.key'), 'a new key');
  on('a', `echo mine >"/etc/${ETCD}/my notes"`);

  await expect(remove({ agents: ['a'] })).rejects.toThrow('keys may remain on a');

  expect([list(ETCD), list(KUBERNETES), list(NODES), users()]).toEqual([
    ['archive.key', 'my notes', 'order-key.pem', 'service-name'],
    ['ca.crt', 'ca.key', 'service-name'],
    ['bootstrap.pem', 'ca.crt', 'service-name'],
    [ETCD, KUBERNETES],
  ]);
  expect(output()).toContain(`because ${at('etcd/kubernetes')} has no copy: ca.key`);

  on(
    'a',
    `cp /etc/${KUBERNETES}/ca.key ${at('etcd/kubernetes')}; cp /etc/${NODES}/ca.crt ${at('etcd/kubernetes/node')}`,
  );
  on('a', `cd /etc/${ETCD}; mv archive.key "my notes" /var/lib`);
  await remove({ agents: ['a'] });
  expect(folders()).toEqual([]);
});

test('a key that the directory only links to is its only copy', async (context) => {
  const { at, on, remove } = await openSite(context);
  on('a', `mv /etc/${KUBERNETES} ${at('shared')}; ln -s ${at('shared')} /etc/${KUBERNETES}`);
  rmSync(at('etcd/kubernetes/ca.key'));
  symlinkSync(at('shared/ca.key'), at('etcd/kubernetes/ca.key'));

  await expect(remove({ agents: ['a'] })).rejects.toThrow('keys may remain on a');

  expect(readFileSync(at('etcd/kubernetes/ca.key'), 'utf8')).toBe('ca.key of kubernetes');
});

test('a user stays if it is the operator’s, has a process, owns a file or shares its group', async (context) => {
  const { on, users, folders, remove, runOn, output } = await openSite(context);
  const expectKept = async (agent: string, reason: string): Promise<void> => {
    await remove({ agents: [agent] });
    expect([folders(agent), users(agent)]).toEqual([[], [ETCD, KUBERNETES]]);
    expect(output()).toContain(`${agent}: keep the user ${KUBERNETES}, because ${reason}`);
  };

  on('b', `userdel ${KUBERNETES}; useradd --system --shell /bin/false ${KUBERNETES}`);
  await expectKept('b', 'deliver has not created it');

  const end = await runOn('a', `setpriv --reuid ${KUBERNETES}`);
  await expectKept('a', 'it has a process');
  await end();

  on('a', `install -o ${KUBERNETES} /dev/null /etc/other`);
  await expectKept('a', 'it owns /etc/other');

  on('a', `rm /etc/other; usermod -aG ${KUBERNETES} daemon`);
  await expectKept('a', 'others are in its group');
});

test('a dead node’s files go, but not those of a living one, nor what is mounted there', async (context) => {
  const { at, on, leaveDeadNode, remove, runOn } = await openSite(context);
  const other = '/var/lib/other';
  const list = (agent: string, folder: string): string => on(agent, `ls ${folder}/running-node | xargs`);
  writeFileSync(at('etcd/kubernetes/kubernetes-node.json'), JSON.stringify({ node: { directory: other } }));
  leaveDeadNode('a', 'kubernetes');
  leaveDeadNode('b', 'kubernetes', other);
  const end = await runOn('b', `flock ${other}/lock`);

  await expect(remove()).rejects.toThrow('keys may remain on b');
  expect([list('a', NODE_HOME), list('b', other)]).toEqual(['cgroups', 'bootstrap.pem ca.crt cgroups var']);

  await end();
  on(
    'b',
    `mkdir /var/lib/data; touch /var/lib/data/mine; mount --bind /var/lib/data ${other}/running-node/var`,
  );
  await expect(remove()).rejects.toThrow('keys may remain on b');

  on('b', `umount ${other}/running-node/var`);
  await remove();
  expect([list('b', other), on('b', 'ls /var/lib/data')]).toEqual(['cgroups', 'mine']);
});

test('a dead agent that DC/OS has ceased to list is named with the command for it', async (context) => {
  const { at, url, dcos, folders } = await openSite(context);
  const environment = { DCOS_URL: url };
  const words = ['remove-keys', '--config', at('etcd')];
  rmSync(at('etcd/scheduler-agents.json'));
  writeFileSync(at('off-a'), '');
  dcos.agents = ['b'];

  expect(await runCli(words, environment)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/b: remove from .*ca\.key.*Nothing was changed.*--yes/s),
  });
  expect(folders('b')).toEqual(ALL);

  const { code, stderr } = await runCli([...words, '--yes'], environment);
  expect([code, folders('b')]).toEqual([1, []]);
  expect(stderr).toMatch(/a: No route to host.*keys may remain on a\n/s);
  expect(stderr).toContain(`etcd-mesos ${lineOf(words)} a\n`);

  rmSync(at('off-a'));
  expect(await runCli([...words, 'a', '--yes'], environment)).toMatchObject({ code: 0 });
  expect(folders('a')).toEqual([]);
});

test('an install while the question is open ends the command', async (context) => {
  const { dcos, folders, remove } = await openSite(context);
  const confirm = async (): Promise<boolean> => {
    dcos.apps = [{ id: '/etcd' }];
    return true;
  };

  await expect(remove({ confirm })).rejects.toThrow('has changed meanwhile');

  expect(folders()).toEqual(ALL);
});
