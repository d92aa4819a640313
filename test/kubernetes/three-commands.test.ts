import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { lineOf } from '../../src/base/shell-quote.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import { expectNoKeyServed } from '../agent-files.ts';
import { createOperator } from '../cli/operator.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { until } from '../wait.ts';
import { type DcosShell, LATER_AGENT, openDcosShell, typeThreeCommands } from './dcos-shell.ts';
import { expectHiddenFromPods } from './host-paths.ts';
import { runInPrivateMachine, STEP_MS_MAX } from './pod-trial.ts';
import { descendantsOf, parentOf } from './processes.ts';

test('three commands give a closed, backed-up etcd and a running pod on open source DC/OS', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  if (!isInPrivateMachine) return await runInPrivateMachine(context);

  const shell = await openDcosShell(context, 'open');
  const { dcos, type } = shell;
  await typeThreeCommands(shell);

  await until('the pod', STEP_MS_MAX, async () =>
    /^nginx +1\/1 +Running/m.test(await type('dcos kubectl get pods')),
  );
  const view = await until('a verified backup', STEP_MS_MAX, async () => {
    const shown = publishedViewSchema.parse(JSON.parse(await type('dcos etcd status --json')));
    expect(shown).toMatchObject({
      health: { state: 'healthy', voters: 3 },
      archive: { state: 'following', lastVerification: { problems: [] } },
    });
    return shown;
  });
  expect(view.endpoints.client.join()).toMatch(/^(https:[^,]+,?){3}$/);

  await expectOwnUser(shell, [0, 1, 2]);
  await expectHiddenFromPods(shell);
  await expectClosedToNeighbour(shell, view);
  await expectNoKeyServed(dcos.mesos, view);
  expect(view.safety?.codes).toContain('agent-files-open');
  await expectUndoByOperator(context, shell);
  await type('dcos etcd backup now');

  const host = view.members[0]?.hostname;
  const lost = dcos.mesos.agents.findIndex(({ hostname }) => hostname === host);
  await dcos.mesos.killHost(lost);
  expect(await type('dcos etcd drill run lose-majority')).toContain('lose-majority: passed');

  // Nothing is delivered to the new agent.
  await dcos.mesos.rebuildAgent(LATER_AGENT);
  await dcos.mesos.markGone(lost);
  await until('a member on the new agent', STEP_MS_MAX, async () => {
    const { health, members } = publishedViewSchema.parse(JSON.parse(await type('dcos etcd status --json')));
    return health.state === 'healthy' && members.some(({ hostname }) => hostname === 'later');
  });
  await expectOwnUser(shell, [LATER_AGENT]);

  expect(await type('dcos etcd uninstall --destroy-data')).toContain(
    `remove-keys --config ${shell.home}/etcd`,
  );
});

/** The operator is not root, has no mount, and has a copy of the configuration directory. */
async function expectUndoByOperator(context: TestContext, { home, archive, type }: DcosShell): Promise<void> {
  await type('dcos kubectl create configmap flags --from-literal=colour=green');
  await type('dcos kubectl delete configmap flags');

  // Both are the settings of the stand-in for `dcos`, which a real operator has a copy of.
  await type('chmod o+w bin/changes; chmod o+x "$(dirname "$(dcos config show core.ssl_verify)")"');
  const { prefix } = createOperator(context, archive, [join(home, 'etcd')]);
  const backup = (words: string): Promise<string> =>
    type(`${lineOf(prefix)} dcos etcd backup ${words} --object cm/default/flags --config etcd 2>&1`);

  await until('the deletion', STEP_MS_MAX, async () => (await backup('log --edits')).includes('deleted'));
  expect(await backup('undo --yes')).toContain('through the scheduler');
  expect(await type('dcos kubectl get configmap flags -o yaml')).toContain('colour: green');
}

/** The members on these agents run under one ID that no account has, and `nobody` reaches neither keys nor data. */
async function expectOwnUser({ dcos: { mesos }, type }: DcosShell, agents: readonly number[]): Promise<void> {
  const members = agents.flatMap((agent) =>
    mesos.tasks(agent).flatMap(({ taskId, taskPid }) => (/^etcd-\d+__/.test(taskId) ? (taskPid ?? []) : [])),
  );
  const etcds = members.flatMap((pid) => descendantsOf(pid, '--peer-key-file'));
  expect(etcds).toHaveLength(agents.length);

  const ids = new Set([...etcds, ...etcds.map(parentOf)].map((pid) => statSync(`/proc/${pid}/task`).uid));
  expect(ids.size).toBe(1);
  await expect(type(`getent passwd ${[...ids].join()}`)).rejects.toMatchObject({ code: 2 });

  const folders = agents.map((agent) => `${mesos.agents[agent]?.directory}/volumes/roles/*/*/{tls,epoch-*}`);
  const files = (await type(`find ${folders.join(' ')} -type f`)).trim().split('\n');
  expect(files).toContainEqual(expect.stringMatching(/\/tls\/credentials\.json$/));
  // The plain key is a file without a name.
  expect(await listOpenToNeighbour(type, [...files, ...etcds.map((pid) => `/proc/${pid}/fd`)])).toBe('');
}

/** `nobody` is the user of most services on DC/OS. */
const AS_NEIGHBOUR = ['setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups'];

function listOpenToNeighbour(type: DcosShell['type'], files: readonly string[]): Promise<string> {
  const list = 'for file; do if [ -r "$file" ] || [ -w "$file" ]; then echo "$file"; fi; done';
  return type(lineOf([...AS_NEIGHBOUR, 'sh', '-c', list, 'sh', ...files]));
}

async function expectClosedToNeighbour(
  { dcos, archive, type }: DcosShell,
  view: PublishedView,
): Promise<void> {
  const asNeighbour = (...words: readonly string[]): Promise<string> =>
    type(lineOf([...AS_NEIGHBOUR, ...words]));

  const files = (await type(`find /etc/etcd-mesos-* ~/etcd ${archive} -type f`)).trim().split('\n');
  expect(files).toEqual(
    expect.arrayContaining(['/etc/etcd-mesos-etcd/archive.key', '/etc/etcd-mesos-kubernetes/ca.key']),
  );
  expect(await listOpenToNeighbour(type, files)).toBe('');

  const curl = ['curl', '-q', '--silent', '--insecure', '--noproxy', '*', '--max-time', '30'];
  const range = [...curl, '--fail', '--data', '{"key": "AA==", "range_end": "AA=="}'];
  for (const url of view.endpoints.client.flatMap((one) => [one, one.replace('https', 'http')]))
    await expect(asNeighbour(...range, `${url}/v3/kv/range`)).rejects.toMatchObject({ stdout: '' });

  const post = [...curl, '--output', '/dev/null', '--write-out', '%{http_code}', '--json', '{}'];
  for (const { ports } of dcos.marathon.running('etcd')) {
    for (const path of ['/v1/uninstall', '/v1/pod/etcd-0/replace'])
      expect(await asNeighbour(...post, `https://127.0.0.1:${ports[0]}${path}`)).toBe('401');
  }
}
