import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, globSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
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
import { PROGRAM } from '../built-program.ts';
import { startAdminRouter } from '../cli/admin-router.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { commandBlocks } from '../manual/command-blocks.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { type MarathonApp, renderApp } from '../package/cosmos.ts';
import { keepApps } from '../package/marathon.ts';
import { AGENT, routeToEtcd, startTestDcos, type TestDcos } from '../package/start/test-dcos.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { until } from '../wait.ts';
import { KUBERNETES_DIR } from './control-plane.ts';
import { coreDnsImage, imageIn, onHost, PODS, runInPrivateMachine, STEP_MS_MAX } from './pod-trial.ts';

const ROOT = join(import.meta.dirname, '../..');
const NODE = 'kubernetes-node';

test('the commands of the README lead from an open etcd to a pod with DNS', (context) =>
  followToPod(context, ['README.md']));

test('the commands of the manual lead from a closed etcd to a pod with DNS', (context) =>
  followToPod(context, ['docs/dcos.md', 'docs/kubernetes.md']));

async function followToPod(context: TestContext, pages: readonly string[]): Promise<void> {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  if (!isInPrivateMachine) return await runInPrivateMachine(context, [...TUNNEL_PROGRAMS, 'coredns']);
  const dcos = await startTestDcos(context, [
    ...agentNames(3).map((hostname) => ({ ...AGENT, hostname })),
    // The agents for the two apps are named after them, and their disks are too small for etcd.
    ...['kubernetes', NODE].map((hostname) => ({ ...AGENT, hostname: `${hostname}-1`, diskMb: 100 })),
  ]);
  const shell = await attachShell(context, dcos);
  const blocks = pages.flatMap((page) => commandBlocks(page)).filter(({ mark }) => mark === 'dcos');
  const printed = await shell(blocks.map(({ commands }) => commands.replaceAll('/var/www', 'www')).join(''));
  expect(printed).toMatch(/healthy.*^nginx +\d\/1/ms);

  const eventually = (command: string): Promise<string> => until(command, STEP_MS_MAX, () => shell(command));
  // The control plane's network has no route to pods and Services.
  expect(await eventually(`dcos kubectl get --raw ${PODS}/nginx/proxy/`)).toBe('nginx\n');
  await shell('dcos kubectl label pod nginx app=nginx && dcos kubectl expose pod nginx');
  // Each attempt has a new pod, because a node needs a few seconds to notice the cluster's DNS.
  const visitor = `dcos kubectl run visitor-$RANDOM --image=${IMAGE} --restart=Never --attach --rm --quiet`;
  await eventually(`${visitor} -- timeout 5 wget -qO /dev/null nginx.default`);
}

/** Returns a shell in a directory that looks like a clone. Its `dcos` has the subcommands and the secret store. */
async function attachShell(
  context: TestContext,
  dcos: TestDcos,
): Promise<(commands: string) => Promise<string>> {
  const home = join(dcos.directory, 'home');
  const at = (file: string): string => join(home, file);
  for (const folder of ['bin', 'kubernetes/server']) mkdirSync(at(folder), { recursive: true });
  for (const folder of ['examples', 'scripts']) symlinkSync(join(ROOT, folder), at(folder));
  symlinkSync(KUBERNETES_DIR, at('kubernetes/server/bin'));
  makeImages(at('images'), [
    coreDnsImage(),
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
    const options = JSON.parse(file === '' ? '{}' : readFileSync(at(file), 'utf8')) as Record<
      string,
      unknown
    >;
    if (name !== 'etcd') return apps.put(publishedApp(dcos, marathon, home, name, options));
    etcd ??= renderApp(options);
    dcos.marathon.put(etcd);
  };
  const cosmos = createServer(({ url = '' }, response) => {
    const [, name = '', file = ''] = url.split('/');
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
  await writeScript(
    at('bin/npm'),
    '[ "$1 $2" = "run package" ] && shift 3 && INIT_CWD=$PWD exec node scripts/package.ts "$@"',
  );
  await writeScript(
    at('bin/dcos'),
    `store=${quote(dcos.secretsDirectory)}
    case "$1 $2 $3" in
    '--version  ' | 'package repo list' | 'package repo add') ;;
    'security secrets get') [ -e "$store/$4" ] ;;
    'security secrets create') [ ! -e "$store/$6" ] && install -D "$5" "$store/$6" ;;
    'security secrets update') [ -e "$store/$6" ] && cp "$5" "$store/$6" ;;
    'package install '*) ${ask}/$3/\${4#--options=} ;;
    'marathon app restart') ${ask}/$4 ;;
    'etcd '*) shift && exec env ${envOf(router.environment)} etcd-mesos --as-dcos-subcommand "$@" ;;
    'kubectl '*) unzip -qn www/etcd/${KUBECTL_ZIP} -d cli &&
      exec env ${envOf(router.environment)} cli/bin/dcos-kubectl "$@" ;;
    *) exit 64 ;;
    esac`,
  );
  const settings = { cwd: home, env: { PATH, HOME: home }, signal: context.signal };
  return async (commands) => (await promisify(execFile)('bash', ['-ec', commands], settings)).stdout;
}

/** Renders the package that the commands have published. The task gets its secrets from the store. */
function publishedApp(
  { mesos, secretsDirectory }: TestDcos,
  marathon: Marathon,
  home: string,
  name: string,
  options: Record<string, unknown>,
): KubernetesApp {
  const files = globSync(join(home, `www/etcd/repo/packages/K/${name}/*/*`));
  const app = render(
    Object.fromEntries(files.map((file) => [basename(file), readFileSync(file, 'utf8')])),
    options,
  );
  for (const { containerPath, secret = '' } of app.container.volumes) {
    const target = join(home, 'provided', name === NODE ? 'node' : '', basename(containerPath));
    cpSync(join(secretsDirectory, app.secrets[secret]?.source ?? ''), target);
  }
  const masters =
    name === NODE
      ? { KUBE_MESOS_MASTER: marathon.masterAddress }
      : { ETCD_MESOS_MASTER: mesos.masterAddress };
  return { ...app, env: { ...app.env, ...masters } };
}
