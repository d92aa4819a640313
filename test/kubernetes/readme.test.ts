import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, globSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext, test } from 'vitest';
import { BUSYBOX, IMAGE, makeImages, SERVE } from '../../scripts/kubernetes/image.ts';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { type Marathon, startMarathon } from '../../scripts/kubernetes/marathon.ts';
import { type KubernetesApp, render } from '../../scripts/package/kubernetes-app.ts';
import { KUBECTL_ZIP, TUNNEL_PROGRAMS } from '../../scripts/package/kubernetes-files.ts';
import { quote } from '../../src/base/shell-quote.ts';
import { publishedViewSchema } from '../../src/protocol/api/view.ts';
import { PROGRAM } from '../built-program.ts';
import { startAdminRouter } from '../cli/admin-router.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { commandBlocks } from '../manual/command-blocks.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { type MarathonApp, renderApp } from '../package/cosmos.ts';
import { type DcosStandIn, writeDcos } from '../package/dcos-stand-in.ts';
import { keepApps } from '../package/marathon.ts';
import { AGENT, routeToEtcd, startTestDcos, type TestDcos } from '../package/start/test-dcos.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { until } from '../wait.ts';
import { KUBERNETES_DIR } from './control-plane.ts';
import { coreDnsImage, imageIn, onHost, PODS, runInPrivateMachine, STEP_MS_MAX } from './pod-trial.ts';

const ROOT = join(import.meta.dirname, '../..');
const NODE = 'kubernetes-node';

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

test('without a secret store, the manual leads from a clone to a closed etcd and a pod', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  // The programs of a release of Kubernetes suffice, so nothing is built.
  await followToPod(context, 'open', WAY.replace(/^.*build-kubernetes.*\n/m, ''));
});

test('with a secret store, the manual leads to a pod with DNS and a tunnel', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  if (!isInPrivateMachine) return await runInPrivateMachine(context, [...TUNNEL_PROGRAMS, 'coredns']);
  const shell = await followToPod(context, 'enterprise', WAY.replace('--run-with dcos', '$&-secret-store'));
  const eventually = (command: string): Promise<string> => until(command, STEP_MS_MAX, () => shell(command));
  // The control plane's network has no route to pods and Services.
  expect(await eventually(`dcos kubectl get --raw ${PODS}/nginx/proxy/`)).toBe('nginx\n');
  await shell('dcos kubectl label pod nginx app=nginx && dcos kubectl expose pod nginx');
  // Each attempt has a new pod, because a node needs a few seconds to notice the cluster's DNS.
  const visitor = `dcos kubectl run visitor-$RANDOM --image=${IMAGE} --restart=Never --attach --rm --quiet`;
  await eventually(`${visitor} -- timeout 5 wget -qO /dev/null nginx.default`);
});

type Shell = (commands: string) => Promise<string>;

async function followToPod(
  context: TestContext,
  variant: DcosStandIn['variant'],
  way: string,
): Promise<Shell> {
  const dcos = await startTestDcos(context, [
    ...agentNames(3).map((hostname) => ({ ...AGENT, hostname })),
    // The agents for the two apps are named after them, and their disks are too small for etcd.
    ...['kubernetes', NODE].map((hostname) => ({ ...AGENT, hostname: `${hostname}-1`, diskMb: 100 })),
  ]);
  const shell = await attachShell(context, dcos, variant);
  const commands = way.replaceAll('/var/www', 'www').replace('/mnt/archive', join(dcos.directory, 'archive'));
  mkdirSync(join(dcos.directory, 'archive'));
  for (const command of commands.trim().split('\n')) {
    const [loop = ''] = /^ *for agent in .*?^ *done$/ms.exec(await shell(command)) ?? [];
    // All agents share this machine's /etc.
    await shell(`ssh() { sh -c "$2"; }; AGENTS=all\n${loop}`);
  }
  await until('the pod', STEP_MS_MAX, async () =>
    /^nginx +1\/1 +Running/m.test(await shell('dcos kubectl get pods')),
  );
  const view = publishedViewSchema.parse(JSON.parse(await shell('dcos etcd status --json')));
  expect(view).toMatchObject({ health: { state: 'healthy' }, archive: { state: 'following' } });
  expect(view.endpoints.client.join()).toMatch(/^(https:[^,]+,?){3}$/);
  return shell;
}

/** Returns a shell in a directory that looks like a clone. */
async function attachShell(
  context: TestContext,
  dcos: TestDcos,
  variant: DcosStandIn['variant'],
): Promise<Shell> {
  const home = join(dcos.directory, 'home');
  const at = (file: string): string => join(home, file);
  for (const folder of ['bin', 'kubernetes/server']) mkdirSync(at(folder), { recursive: true });
  for (const folder of ['examples', 'scripts']) symlinkSync(join(ROOT, folder), at(folder));
  symlinkSync(KUBERNETES_DIR, at('kubernetes/server/bin'));
  makeImages(at('images'), [
    ...(existsSync(join(KUBERNETES_DIR, 'coredns')) ? [coreDnsImage()] : []),
    { ...BUSYBOX, names: [imageIn('nginx-pod.yml')], config: { Cmd: SERVE } },
  ]);
  const PATH = [at('bin'), dirname(PROGRAM), dirname(process.execPath), '/usr/local/bin:/usr/bin:/bin'].join(
    ':',
  );
  const marathon = startMarathon({
    masterUrl: dcos.mesos.masterUrl,
    programs: (name) => at(`www/etcd/kubernetes/${name}`),
    secrets: at('provided'),
    image: at('images'),
    env: { PATH },
  });
  context.onTestFinished(marathon.close);

  const apps = keepApps(context, {
    hosts: ({ id }: KubernetesApp) => [`${id}-1`],
    launch: (app, host) => marathon.launch(app, host, { isolated: app.id === NODE }),
    passes: async (url, { host }) => (await onHost(host, 'curl', '-ksm5', '--noproxy', '*', url)) === 'ok',
  });
  let etcd: MarathonApp | undefined;
  /** Like Cosmos, this waits for no task. */
  const launch = async (name: string, file: string): Promise<void> => {
    const options = JSON.parse(file === '' ? '{}' : readFileSync(file, 'utf8')) as Record<string, unknown>;
    const app = name === 'etcd' ? renderApp(options) : publishedApp(home, name, options);
    if (variant === 'open' && Object.keys(app.secrets).length > 0) throw new Error('secrets are not enabled');
    if ('cmd' in app) return apps.put(onTestAgents(app, dcos, marathon, home));
    etcd = app;
    dcos.marathon.put(app);
  };
  const cosmos = createServer(({ url = '' }, response) => {
    const [, name = '', file = ''] = /^\/([^/]*)(.*)/.exec(url) ?? [];
    launch(name, file).then(
      () => response.end(),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  await once(cosmos.listen(0, '127.0.0.1'), 'listening');
  const router = await startAdminRouter(
    'etcd',
    () => routeToEtcd(dcos, etcd?.labels['DCOS_SERVICE_SCHEME']),
    undefined,
    (path) => dcos.marathon.answer(path) ?? apps.answer(path),
  );
  context.onTestFinished(async () => {
    cosmos.close();
    await router.close();
  });
  const envOf = (variables: NodeJS.ProcessEnv): string =>
    Object.entries(variables)
      .map((pair) => quote(pair.join('=')))
      .join(' ');
  const ask = `curl -s --fail-with-body 127.0.0.1:${(cosmos.address() as AddressInfo).port}`;
  await writeScript(at('bin/docker'), '[ "$1" = buildx ]');
  // The program is built and in PATH already.
  await writeScript(
    at('bin/npm'),
    `case "$1 $2" in
    'run package') shift 3 && INIT_CWD=$PWD exec node scripts/package.ts "$@" ;;
    'pack ' | 'install --global') ;;
    *) exit 64 ;;
    esac`,
  );
  const kubeconfig = `$(sed -n 's/^config set kubectl.kubeconfig //p' "$changes" | tail -n 1)`;
  await writeDcos(at('bin'), {
    variant,
    ...(variant === 'enterprise' && { store: dcos.secretsDirectory }),
    install: `${ask}/$name$options`,
    etcd: `env ${envOf(router.environment)} etcd-mesos --as-dcos-subcommand "$@"`,
    kubectl: `unzip -qn www/etcd/${KUBECTL_ZIP} -d cli &&
      env ${envOf(router.environment)} DCOS_KUBECTL_KUBECONFIG="${kubeconfig}" cli/bin/dcos-kubectl "$@"`,
  });
  const settings = { cwd: home, env: { PATH, HOME: home }, signal: context.signal };
  return async (commands) => (await promisify(execFile)('bash', ['-ec', commands], settings)).stdout;
}

/** Renders the package that the commands have published. */
function publishedApp(home: string, name: string, options: Record<string, unknown>): KubernetesApp {
  const files = globSync(join(home, `www/etcd/repo/packages/K/${name}/*/*`));
  return render(
    Object.fromEntries(files.map((file) => [basename(file), readFileSync(file, 'utf8')])),
    options,
  );
}

/** The task gets only the secrets that are in the store, or in the directory that it mounts. */
function onTestAgents(
  app: KubernetesApp,
  { mesos, secretsDirectory }: TestDcos,
  marathon: Marathon,
  home: string,
): KubernetesApp {
  const volumes = app.container.volumes.flatMap(({ containerPath, secret = '', hostPath }) =>
    hostPath === undefined
      ? [{ containerPath, source: join(secretsDirectory, app.secrets[secret]?.source ?? '') }]
      : readdirSync(hostPath).map((file) => ({
          containerPath: join(containerPath, file),
          source: join(hostPath, file),
        })),
  );
  for (const { containerPath, source } of volumes)
    cpSync(source, join(home, 'provided', app.id === NODE ? 'node' : '', basename(containerPath)));
  const masters =
    app.id === NODE
      ? { KUBE_MESOS_MASTER: marathon.masterAddress }
      : { ETCD_MESOS_MASTER: mesos.masterAddress };
  return { ...app, container: { volumes }, env: { ...app.env, ...masters } };
}
