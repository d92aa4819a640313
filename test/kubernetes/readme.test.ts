import { expect, test } from 'vitest';
import { IMAGE } from '../../scripts/kubernetes/image.ts';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { TUNNEL_PROGRAMS } from '../../scripts/package/kubernetes-files.ts';
import { publishedViewSchema } from '../../src/protocol/api/view.ts';
import { commandBlocks } from '../manual/command-blocks.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { until } from '../wait.ts';
import { openDcosShell } from './dcos-shell.ts';
import { PODS, runInPrivateMachine, STEP_MS_MAX } from './pod-trial.ts';

const [WAY = ''] = dcosBlocksOf('docs/kubernetes.md');

function dcosBlocksOf(page: string): readonly string[] {
  return commandBlocks(page)
    .filter(({ mark }) => mark === 'dcos')
    .map(({ commands }) => commands.replaceAll(/ *\\\n */g, ' '));
}

test('the way to a pod has at most ten commands, and other pages show only steps of it', () => {
  const steps = WAY.trim().split(/\n| && /);
  expect(steps.length).toBeLessThanOrEqual(10);
  const others = ['README.md', 'docs/dcos.md']
    .flatMap(dcosBlocksOf)
    .flatMap((block) => block.trim().split(/\n| && /));
  expect(others.filter((other) => !steps.some((step) => step.startsWith(other)))).toEqual([]);
});

test('with a secret store, the manual leads to a pod with DNS and a tunnel', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  if (!isInPrivateMachine) return await runInPrivateMachine(context, [...TUNNEL_PROGRAMS, 'coredns']);

  const { archive, type: shell } = await openDcosShell(context, 'enterprise');
  // With a secret store, nothing is delivered to the agents, so the operator prepares the backup location.
  await shell(`chown daemon ${archive}`);
  await shell(WAY.replaceAll('/var/www', 'www').replace('/mnt/archive', `${archive} --user daemon`));
  await shell('dcos kubectl create -f examples/kubernetes/coredns.yml');

  const eventually = (command: string): Promise<string> => until(command, STEP_MS_MAX, () => shell(command));
  await eventually('dcos kubectl get pods | grep -E "^nginx +1/1 +Running"');
  const view = publishedViewSchema.parse(JSON.parse(await shell('dcos etcd status --json')));
  expect(view).toMatchObject({ health: { state: 'healthy' }, archive: { state: 'following' } });
  expect(view.endpoints.client.join()).toMatch(/^(https:[^,]+,?){3}$/);

  // The control plane's network has no route to pods and Services.
  expect(await eventually(`dcos kubectl get --raw ${PODS}/nginx/proxy/`)).toBe('nginx\n');
  await shell('dcos kubectl label pod nginx app=nginx && dcos kubectl expose pod nginx');
  // Each attempt has a new pod, because a node needs a few seconds to notice the cluster's DNS.
  const visitor = `dcos kubectl run visitor-$RANDOM --image=${IMAGE} --restart=Never --attach --rm --quiet`;
  await eventually(`${visitor} -- timeout 5 wget -qO /dev/null nginx.default`);
});
