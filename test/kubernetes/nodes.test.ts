import { existsSync, globSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HUB_ADDRESS, hostOf, isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import type { Task } from '../../scripts/kubernetes/marathon.ts';
import { until } from '../wait.ts';
import {
  curl,
  onHost,
  PODS,
  type Pod,
  type PodTrial,
  podOf,
  runInPrivateMachine,
  SERVICE,
  SERVICE_ADDRESS,
  STEP_MS_MAX,
  startPodTrial,
} from './pod-trial.ts';
import { descendantsOf, fileOf, isRunning, parentOf, processesWith } from './processes.ts';

interface Node {
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly status: { readonly allocatable: object };
}

const read = (file: string): string => readFileSync(file, 'utf8').trim();
const machineSettings = (): readonly string[] =>
  globSync(
    '/proc/sys/{vm/{overcommit_memory,panic*},kernel/{panic*,keys/*},net/netfilter/nf_conntrack_max}',
  ).map(read);
/** Rules of others, among them one that looks like those of the CNI plugin portmap. */
const OTHER_RULES = `iptables -P FORWARD DROP && iptables -t nat -N CNI-DN-other &&
  iptables -t nat -A PREROUTING -p tcp --dport 81 -j CNI-DN-other && ip route add 192.0.2.0/24 via ${HUB_ADDRESS}`;
/** The chains of portmap that hold nothing of ours stay, because others may use them. */
const NETWORK_STATE = `{ iptables-save; ip6tables-save; } | grep -e '^-A' -e '^:.* - ' | grep -v CNI-HOSTPORT-;
  iptables-save | grep '^-A CNI-HOSTPORT-DNAT'; ip route; ip -o link | cut -d: -f2`;

test('pods run on nodes that are Mesos tasks, and end with them', async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const settings = machineSettings();
  const trial = await startPodTrial(context, 1);
  // With cgroups v1, Mesos limits a task of two CPUs like this, and the kernel refuses a higher limit below it.
  const groups = process.env['PRIVATE_MACHINE_CGROUPS']?.split('\n') ?? [];
  for (const quota of groups.map((group) => join(group, 'cpu.cfs_quota_us')).filter(existsSync))
    writeFileSync(quota, '210000');
  await onHost('node-1', 'sh', '-c', OTHER_RULES);
  const untouched = await onHost('node-1', 'sh', '-c', NETWORK_STATE);
  // The nodes have to wait for the control plane.
  const [first] = await Promise.all([trial.startNode('node-1'), trial.startNode('node-2')]);
  const plane = await trial.startControlPlane('control-1');

  await trial.create(
    podOf('web', 'r2', { resources: { requests: { cpu: '10m' }, limits: { cpu: '3', memory: '64Mi' } } }),
    SERVICE,
    podOf('client', 'r1', {
      command: ['sh', '-c', 'echo started; exec httpd -f -h /www'],
      securityContext: { privileged: true },
      resources: { limits: { cpu: '500m' } },
      ports: [{ containerPort: 80, hostPort: 8080 }],
    }),
    podOf('hungry', null, { resources: { requests: { memory: '1025Mi' } } }),
    podOf('busy', null, { resources: { requests: { cpu: '1001m' } } }),
  );
  const [web, client] = [await trial.serving('web'), await trial.serving('client')];
  expect([web.spec.nodeName, client.spec.nodeName]).toEqual(['node-2', 'node-1']);
  expect(await trial.kubectl('get', 'pods')).toMatch(/^web +1\/1 +Running/m);
  expect(await trial.kubectl('logs', 'client')).toBe('started');
  const ownLimit =
    'cat /sys/fs/cgroup/cpu.max || cat /sys/fs/cgroup/cpu/kubepods/*/*/*/cpu.cfs_quota_us /sys/fs/cgroup/cpu/cpu.cfs_quota_us';
  expect(await trial.kubectl('exec', 'client', '--', 'sh', '-c', `${ownLimit}; true`)).toMatch(/^50000\b/m);
  expect(await onHost('node-1', 'ss', '-Hltn')).not.toMatch(/:102(49|56) /);
  // A resize gives runc the high CPU limit again.
  const resized = { spec: { containers: [{ name: 'main', resources: { limits: { memory: '96Mi' } } }] } };
  await trial.kubectl('patch', 'pod/web', '--subresource=resize', '-p', JSON.stringify(resized));
  await trial.kubectl(
    'wait',
    'pod/web',
    '--timeout=3m',
    '--for=jsonpath={.status.containerStatuses[0].resources.limits.memory}=96Mi',
  );
  await expectNetwork(trial, web, plane);
  await expectResources(trial, first);
  await expectIdentity(trial, first, plane);
  expect(machineSettings()).toEqual(settings);

  await expectDeploymentMoves(trial, 'impatient', first, async () => {
    // Only the script is killed. Its executor is paused, so that Mesos cannot help.
    const [script, executor] = [trial.pidOf(first), parentOf(trial.pidOf(first))];
    process.kill(executor, 'SIGSTOP');
    process.kill(script, 'SIGKILL');
    return () => process.kill(executor, 'SIGCONT');
  });

  await trial.kubectl(
    'label',
    '--overwrite',
    'node/node-1',
    'topology.kubernetes.io/zone=old',
    'mesos.apache.org/gone=1',
  );
  const second = await trial.startNode('node-1');
  await trial.serving('client');
  await expectLabels(trial);
  expect(await curl('node-2', `${hostOf('node-1', true).address}:8080`)).toBe('client');
  await expectDeploymentMoves(trial, 'patient', second, async () => {
    expect((await second.kill()).state).toBe('TASK_KILLED');
    return () => undefined;
  });
  expect(await trial.kubectl('get', 'nodes', '-o', 'name')).toBe('node/node-2');
  expect(await onHost('node-1', 'sh', '-c', NETWORK_STATE)).toBe(untouched);
  expect(await onHost('node-2', 'ip', 'route')).not.toContain(`via ${hostOf('node-1', true).address}`);
  expect(globSync('*', { cwd: hostOf('node-1', true).directory })).toEqual(['lock']);
  // Only the cgroups of node-2 are left.
  for (const group of groups)
    expect(globSync(`${group.replace(/\/leaf$/, '')}/kubernetes-node.*`)).toHaveLength(1);
  await expectOtherNetwork(trial, plane);
});

/** A pod installs its network plugin as flannel's does. The node has a fixed address for the control plane. */
async function expectOtherNetwork(trial: PodTrial, plane: Task): Promise<void> {
  const options = { 'pod-network': 'plugin', 'cluster-dns': '10.96.0.10' };
  const task = await trial.startNode('node-1', {
    ...options,
    'api-servers': `${plane.host}:${plane.ports[0]}`,
  });
  const bridge = { type: 'bridge', isGateway: true, ipam: { type: 'host-local', subnet: '10.200.0.0/24' } };
  const config = JSON.stringify({ cniVersion: '0.4.0', name: 'other', plugins: [bridge] });
  const installer = podOf('installer', null, {
    command: ['sh', '-c', `echo '${config}' >/cni/other.conflist`],
    volumeMounts: [{ name: 'cni', mountPath: '/cni' }],
  });
  const volumes = [{ name: 'cni', hostPath: { path: '/etc/cni/net.d' } }];
  const onNode = { nodeName: 'node-1', hostNetwork: true, restartPolicy: 'Never', volumes };
  await until('node-1', STEP_MS_MAX, () => trial.api().json('GET', '/api/v1/nodes/node-1'));
  await trial.create({ ...installer, spec: { ...installer.spec, ...onNode } }, podOf('bridged', 'r1'));
  expect((await trial.serving('bridged')).status.podIP).toMatch(/^10\.200\.0\./);
  expect(await trial.kubectl('exec', 'bridged', '--', 'cat', '/etc/resolv.conf')).toContain(
    'nameserver 10.96.0.10',
  );
  expect(await onHost('node-1', 'iptables-save')).not.toContain('KUBE-MESOS');

  await trial.kubectl('delete', 'node', 'node-1');
  expect((await task.ended).state).toBe('TASK_FAILED');
}

async function expectNetwork(trial: PodTrial, web: Pod, plane: Task): Promise<void> {
  const get = (pod: string, address: string): Promise<string> =>
    until(`${pod} to reach ${address}`, STEP_MS_MAX, () =>
      trial.kubectl('exec', pod, '--', 'timeout', '5', 'wget', '-qO-', `http://${address}`),
    );
  expect(await get('client', web.status.podIP)).toBe('web');
  for (const pod of ['client', 'web']) expect(await get(pod, SERVICE_ADDRESS)).toBe('web');
  // The hub has no route to pods, so it can answer only to the address of their host.
  const master = `${HUB_ADDRESS}:${new URL(trial.etcd.mesos.masterUrl).port}`;
  expect(await get('client', `${master}/state`)).toContain(plane.id);
  // This is how kube-apiserver answers a request without TLS.
  const plain = 'printf "GET / HTTP/1.0\\r\\n\\r\\n" | nc -w 5 10.96.0.1 443';
  expect(await trial.kubectl('exec', 'client', '--', 'sh', '-c', plain)).toContain('400 Bad Request');
}

async function expectLabels(trial: PodTrial): Promise<void> {
  const { labels } = (await trial.api().json<Node>('GET', '/api/v1/nodes/node-1')).metadata;
  expect(
    Object.fromEntries(Object.entries(labels).filter(([key]) => !/^(beta\.)?kubernetes\.io/.test(key))),
  ).toEqual({
    'mesos.apache.org/rack': 'r1',
    'topology.kubernetes.io/region': 'local',
    'topology.kubernetes.io/zone': 'aws-east',
    team: 'blue',
  });
}

async function expectResources(trial: PodTrial, task: Task): Promise<void> {
  await expectLabels(trial);
  const { status } = await trial.api().json<Node>('GET', '/api/v1/nodes/node-1');
  expect(status.allocatable).toMatchObject({ cpu: '900m', memory: '624Mi' });
  for (const [name, resource] of Object.entries({ hungry: 'memory', busy: 'cpu' })) {
    await until(
      `the scheduler to refuse ${name}`,
      STEP_MS_MAX,
      async () =>
        expect((await trial.api().json<Pod>('GET', `${PODS}/${name}`)).status).toMatchObject({
          phase: 'Pending',
          conditions: [
            { reason: 'Unschedulable', message: expect.stringContaining(`2 Insufficient ${resource}`) },
          ],
        }) ?? true,
    );
  }
  // Mesos counts a task's memory by its cgroup. With cgroups v2, that is the parent of the leaf.
  const groupOf = (pid: number): string =>
    (/:memory:(.*)/.exec(read(`/proc/${pid}/cgroup`)) ??
      /^0::(.*)\//.exec(read(`/proc/${pid}/cgroup`)))?.[1] ?? '';
  const [server = Number.NaN] = descendantsOf(trial.pidOf(task), 'httpd');
  expect(groupOf(server)).toMatch(new RegExp(`^${join(groupOf(trial.pidOf(task)), '.*')}/kubepods/`));
  const pods = groupOf(server).replace(/kubepods.*/, 'kubepods');
  const limits = globSync([
    `/sys/fs/cgroup/memory${pods}/memory.limit_in_bytes`,
    `/sys/fs/cgroup${pods}/memory.max`,
  ]);
  expect(limits.map(read)).toEqual([`${724 * 2 ** 20}`]);
}

async function expectIdentity(trial: PodTrial, task: Task, plane: Task): Promise<void> {
  const sandbox = readlinkSync(`/proc/${trial.pidOf(task)}/cwd`);
  expect(globSync('secrets/*', { cwd: sandbox }).toSorted()).toEqual([
    'secrets/bootstrap.pem',
    'secrets/ca.crt',
  ]);
  const statusAs = (pem: string, method: string, path: string): Promise<string> => {
    const trust = ['--cacert', join(trial.secrets, 'ca.crt'), '--cert', pem, '--noproxy', '*'];
    // Only kube-apiserver itself may speak for others.
    trust.push('-H', 'X-Remote-User: admin', '-H', 'X-Remote-Group: system:masters');
    const url = `https://127.0.0.1:${plane.ports[0]}/api/v1/${path}`;
    return onHost('control-1', 'curl', '-so', '/dev/null', '-w', '%{http_code}', '-X', method, ...trust, url);
  };
  const [own = ''] = globSync(
    `${hostOf('node-1', true).directory}/*/var/lib/kubelet/pki/kubelet-client-2*.pem`,
  );
  expect(await statusAs(own, 'DELETE', 'nodes/node-1?dryRun=All')).toBe('200');
  expect(await statusAs(own, 'DELETE', 'nodes/node-2?dryRun=All')).toBe('403');
  expect(await statusAs(own, 'GET', 'secrets')).toBe('403');
  expect(await statusAs(join(sandbox, 'secrets/bootstrap.pem'), 'GET', 'nodes')).toBe('403');
}

/** @param kill ends the task, and returns what to do after its containers have gone */
async function expectDeploymentMoves(
  trial: PodTrial,
  name: 'patient' | 'impatient',
  task: Task,
  kill: () => Promise<() => unknown>,
): Promise<void> {
  const { metadata, spec } = podOf(name, null);
  // By default, pods wait five minutes for a node that has fallen silent.
  const tolerations =
    name === 'patient' ? [] : [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 0 }];
  const template = { metadata: { labels: metadata.labels }, spec: { ...spec, tolerations } };
  const selector = { matchLabels: metadata.labels };
  const servingOn = async (hostname: string): Promise<void> => {
    const pod = await until(`a pod of ${name} on ${hostname}`, STEP_MS_MAX, async () => {
      const query = `labelSelector=app=${name}&fieldSelector=spec.nodeName=${hostname}`;
      return (await trial.api().json<{ items: Pod[] }>('GET', `${PODS}?${query}`)).items[0];
    });
    await trial.serving(pod.metadata.name);
  };
  await trial.kubectl('cordon', 'node-2');
  await trial.create({ apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { selector, template } });
  await servingOn('node-1');
  await trial.kubectl('uncordon', 'node-2');

  const processes = descendantsOf(trial.pidOf(task), '');
  expect(descendantsOf(trial.pidOf(task), 'httpd').length).toBeGreaterThanOrEqual(2);
  const mounts = () => processesWith('').filter((pid) => fileOf(pid, 'mountinfo').includes('/node-1/'));
  expect(mounts()).not.toEqual([]);
  const afterwards = await kill();
  await until('the containers to end', STEP_MS_MAX, () => !processes.some(isRunning));
  expect(mounts()).toEqual([]);
  afterwards();
  await task.ended;
  await servingOn('node-2');
}
