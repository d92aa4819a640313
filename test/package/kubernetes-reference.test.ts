import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import {
  type KubernetesApp,
  renderKubernetes,
  renderKubernetesNode,
} from '../../scripts/package/kubernetes-app.ts';
import {
  CONTROL_PLANE_SCRIPT,
  kubernetesFiles,
  kubernetesNodeFiles,
  NODE_SCRIPT,
  PAUSE_IMAGE,
  RUNTIME_PROGRAMS,
} from '../../scripts/package/kubernetes-files.ts';
import { EXAMPLE_DOWNLOADS } from '../../scripts/package/universe-files.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

const FROM_STORE = { 'secrets-directory': '' };

test('the example apps and resource.json are up to date', async () => {
  const app = renderKubernetes({
    kubernetes: { 'secrets-directory': '/etc/kubernetes/secrets', 'etcd-tls': true },
    node: { enabled: false },
  });
  await expect(`${JSON.stringify(app, null, 2)}\n`).toMatchFileSnapshot(
    '../../examples/kubernetes/marathon.json',
  );
  const node = renderKubernetesNode({ node: { 'secrets-directory': '/etc/kubernetes/node' } });
  // Plain Mesos gives a host up after 75 seconds, and a node that returns later than Marathon waits loses its pods.
  const unreachableStrategy = { inactiveAfterSeconds: 180, expungeAfterSeconds: 180 };
  await expect(`${JSON.stringify({ ...node, unreachableStrategy }, null, 2)}\n`).toMatchFileSnapshot(
    '../../examples/kubernetes/marathon-node.json',
  );
  await expect(kubernetesFiles(EXAMPLE_DOWNLOADS)['resource.json']).toMatchFileSnapshot(
    '../../package/kubernetes/resource.json',
  );
  await expect(kubernetesNodeFiles(EXAMPLE_DOWNLOADS)['resource.json']).toMatchFileSnapshot(
    '../../package/kubernetes-node/resource.json',
  );
});

test('by default, no app needs a secret store', () => {
  const controlPlane = renderKubernetes({});
  const apps = [controlPlane, JSON.parse(controlPlane.env['FIRST_NODE_APP'] ?? ''), renderKubernetesNode({})];
  expect(apps.map(({ secrets }) => secrets)).toEqual([{}, {}, {}]);
});

test('the option of 2015 selects the framework', () => {
  const { env } = renderKubernetes({
    kubernetes: { 'etcd-mesos-framework-name': '/team/etcd', 'apiserver-args': '--a="b\\c"' },
  });
  expect(env).toMatchObject({
    ETCD_MESOS_FRAMEWORK_NAME: '/team/etcd',
    KUBE_APISERVER_ARGS: '--service-node-port-range=32001-32767 --a="b\\c"',
  });
});

test('without the package for nodes, node ports keep the range of Kubernetes', () => {
  const { env } = renderKubernetes({}, { ...EXAMPLE_DOWNLOADS, kubernetes: undefined });
  expect(env['KUBE_APISERVER_ARGS']).toBe('');
});

test.for([
  [CONTROL_PLANE_SCRIPT, renderKubernetes],
  [NODE_SCRIPT, renderKubernetesNode],
] as const)('%s reads every variable of its app', ([file, render]) => {
  const { env, portDefinitions } = render({});
  const script = readFileSync(file, 'utf8');
  const variables = [
    ...Object.keys(env).filter((name) => name.startsWith('KUBE_')),
    ...portDefinitions.map(({ name }) => `PORT_${name.toUpperCase()}`),
  ];
  expect(variables.filter((name) => !script.includes(`\${${name}:`))).toEqual([]);
});

test('a node gets no secret of the control plane, and its options stay out of the command', () => {
  const text = '$(reboot) "a\\b" <&>';
  const app = renderKubernetesNode({
    node: { 'kubelet-args': text, 'hostname-pattern': '10\\.0\\..*', ...FROM_STORE },
  });
  expect(Object.values(app.secrets).map(({ source }) => source)).toEqual([
    'kubernetes-node/ca-crt',
    'kubernetes-node/bootstrap-pem',
  ]);
  expect(app).toMatchObject({
    cmd: renderKubernetesNode({}).cmd,
    env: { KUBE_KUBELET_ARGS: text },
    constraints: [
      ['hostname', 'LIKE', '10\\.0\\..*'],
      ['hostname', 'UNIQUE'],
    ],
  });
});

test('the apps fetch only what is published', () => {
  const fetched = ({ fetch }: KubernetesApp): string[] => fetch.map(({ uri }) => basename(uri)).sort();
  const extras = [...RUNTIME_PROGRAMS, PAUSE_IMAGE];
  const publishing = (...names: readonly string[]) => ({
    ...EXAMPLE_DOWNLOADS,
    kubernetes: { extras: names, cliSha256: '' },
  });
  const always = ['kube-proxy', 'kubelet', 'node.sh'];
  expect(fetched(renderKubernetesNode({}, publishing()))).toEqual(always);
  expect(fetched(renderKubernetesNode({}))).toEqual(['konnectivity-agent', ...always]);
  expect(fetched(renderKubernetes({}, publishing(...extras)))).toEqual(
    fetched(renderKubernetes({})).filter((name) => name !== 'konnectivity-server'),
  );
  expect(fetched(renderKubernetesNode({}, publishing(...extras)))).toEqual([...always, ...extras].sort());
  expect(fetched(renderKubernetes({}))).toEqual(expect.arrayContaining(['kubectl', 'konnectivity-server']));
  expect(fetched(renderKubernetes({}, { ...EXAMPLE_DOWNLOADS, kubernetes: undefined }))).not.toContain(
    'kubectl',
  );
});

test('the proxy’s token is a secret file, and is needed only with etcd-tls', () => {
  const { env, secrets, container } = renderKubernetes({ kubernetes: { 'etcd-tls': true, ...FROM_STORE } });
  const volume = container.volumes.find(
    ({ containerPath }) => containerPath === env['ETCD_MESOS_PROXY_TOKEN_FILE'],
  );
  expect(secrets[volume?.secret ?? '']).toEqual({ source: 'kubernetes/etcd-token' });
  expect(JSON.stringify(renderKubernetes({}))).not.toContain('token');
});

test.for([{ 'etcd-mesos-framework-name': 'disabled' }, { 'etcd-framework': 'etcd' }, { instances: 0 }])(
  '%o is refused',
  (kubernetes) => {
    expect(() => renderKubernetes({ kubernetes })).toThrow(Object.keys(kubernetes)[0]);
  },
);

test('the control plane refuses to start without any one of its secrets', (context) => {
  const { secrets, container } = renderKubernetes({ kubernetes: FROM_STORE });
  expect(container.volumes.map(({ secret = '' }) => secrets[secret]?.source)).toContain(
    'kubernetes/service-account-key',
  );
  const files = container.volumes.map(({ containerPath }) => containerPath.replace('secrets/', ''));
  for (const missing of files) {
    const cwd = temporaryDirectory(context);
    for (const file of files) writeFileSync(join(cwd, file), file === missing ? '' : '-----BEGIN KEY-----\n');
    const env = { PATH: '/usr/bin:/bin', ETCD_MESOS_FRAMEWORK_NAME: 'etcd', KUBE_SECRETS_DIR: '.' };
    const { status, stderr } = spawnSync(CONTROL_PLANE_SCRIPT, { cwd, env, encoding: 'utf8' });
    expect([status, stderr]).toEqual([
      2,
      expect.stringMatching(`${missing} is missing.*invalidate every token`),
    ]);
  }
});

test('the ports are fixed only with port-prefix', () => {
  expect(renderKubernetes({ kubernetes: { instances: 2 } })).not.toHaveProperty('requirePorts');
  expect(renderKubernetes({ kubernetes: { 'port-prefix': 3144 } })).toMatchObject({
    requirePorts: true,
    portDefinitions: Array.from({ length: 8 }, (_, at) => ({ port: 31_440 + at })),
  });
});
