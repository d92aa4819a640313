import { execFile } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { BUSYBOX, makeImages, SERVE } from '../../scripts/kubernetes/image.ts';
import { type Marathon, startMarathon, type Task } from '../../scripts/kubernetes/marathon.ts';
import type { KubernetesApp } from '../../scripts/package/kubernetes-app.ts';
import { KUBECTL_ZIP } from '../../scripts/package/kubernetes-files.ts';
import { lineOf } from '../../src/base/shell-quote.ts';
import type { LocalAgentOptions } from '../../src/local/cluster/local-cluster.ts';
import { PROGRAM } from '../built-program.ts';
import { LOGIN, startAdminRouter } from '../cli/admin-router.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { findProgram } from '../needs.ts';
import type { MarathonApp } from '../package/cosmos.ts';
import { startCosmos } from '../package/cosmos-server.ts';
import { type DcosStandIn, writeDcos } from '../package/dcos-stand-in.ts';
import { keepApps, type MarathonApps } from '../package/marathon.ts';
import { serveMarathon } from '../package/marathon-api.ts';
import { AGENT, routeToEtcd, startTestDcos, type TestDcos } from '../package/start/test-dcos.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { KUBERNETES_DIR } from './control-plane.ts';
import { coreDnsImage, imageIn, onHost } from './pod-trial.ts';

/* An operator's clone and `dcos`, with an empty DC/OS behind them. It needs a private machine, whose /etc all agents share. */

const ROOT = join(import.meta.dirname, '../..');
const PUBLISH =
  'npm run package -- --assets https://downloads.example/etcd --output www/etcd --kubernetes kubernetes/server/bin --publish';
export const NODE_HOST = 'node-1';
/** The index of an agent that is not running. */
export const LATER_AGENT = 3;

export interface DcosSite {
  readonly agents: readonly (Partial<LocalAgentOptions> & { readonly hostname: string })[];
  /** The hosts that Marathon tries for a control plane, and for a node, in this order. */
  readonly planeHosts: readonly string[];
  readonly nodeHosts: readonly string[];
  /** Whether each control plane has a network of its own, so that all can have the same ports. */
  readonly isolatesPlanes: boolean;
  /** The indexes of those that are not running at first. */
  readonly stoppedAgents: readonly number[];
}

/** The node shares its agent with a member. */
const SMALL_SITE: DcosSite = {
  agents: [...agentNames(2), NODE_HOST, 'later'].map((hostname) => ({ hostname })),
  planeHosts: agentNames(2),
  nodeHosts: [NODE_HOST],
  isolatesPlanes: false,
  stoppedAgents: [LATER_AGENT],
};

export interface DcosShell {
  readonly dcos: TestDcos;
  /** Keeps the apps of Kubernetes. */
  readonly kubernetes: MarathonApps<KubernetesApp, Task>;
  /** The shell's folder and home. Its folder `www` is served. */
  readonly home: string;
  /** The backup location. */
  readonly archive: string;
  /** Runs commands, answers "yes" to a question, and returns their stdout. Rejects if one fails. */
  readonly type: (commands: string) => Promise<string>;
}

type Variant = DcosStandIn['variant'];

const isNode = ({ env }: KubernetesApp): boolean => 'KUBE_NODE_DIR' in env;

export async function openDcosShell(
  context: TestContext,
  variant: Variant,
  site = SMALL_SITE,
): Promise<DcosShell> {
  // The apps' users must reach their sandboxes.
  chmodSync(tmpdir(), 0o755);
  const features = { servesFiles: variant === 'open', switchesUser: variant === 'open' };
  const agents = site.agents.map((agent) => ({ ...AGENT, ...features, ...agent }));
  const dcos = await startTestDcos(context, agents, { variant, switchesUser: true });
  for (const index of site.stoppedAgents) await dcos.mesos.shutDownAgent(index);

  const [home, archive] = [join(dcos.directory, 'home'), join(dcos.directory, 'archive')];
  mkdirSync(archive);
  await writeClone(home);

  const folders = [join(home, 'bin'), dirname(PROGRAM), dirname(process.execPath)];
  const PATH = [...folders, '/usr/local/bin:/usr/sbin:/usr/bin:/bin'].join(':');
  const attachment = { variant, home, PATH, site };
  const kubernetes = await keepKubernetes(context, dcos, attachment);
  await attachDcos(context, dcos, kubernetes, attachment);

  const type = async (commands: string): Promise<string> => {
    const settings = { cwd: home, env: { PATH, HOME: home }, signal: context.signal };
    const running = promisify(execFile)('bash', ['-ec', commands], settings);
    running.child.stdin?.on('error', () => undefined).end('yes\n'.repeat(commands.split('\n').length));
    return (await running).stdout;
  };
  return { dcos, kubernetes, home, archive, type };
}

/** Builds and publishes the packages, and types the README's three commands. */
export async function typeThreeCommands({ home, archive, type }: DcosShell): Promise<void> {
  writeFileSync(join(home, 'options.json'), '{"kubernetes": {"etcd-mesos-framework-name": "etcd"}}');
  copyFileSync(join(home, 'examples/kubernetes/nginx-pod.yml'), join(home, 'nginx-pod.yml'));
  await type(`${PUBLISH} --archive ${archive}`);

  await type('dcos package install etcd');
  await type('dcos package install --options=options.json kubernetes');
  await type('dcos kubectl create -f nginx-pod.yml');
}

async function writeClone(home: string): Promise<void> {
  const at = (file: string): string => join(home, file);
  for (const folder of ['bin', 'kubernetes/server']) mkdirSync(at(folder), { recursive: true });
  for (const folder of ['examples', 'scripts']) symlinkSync(join(ROOT, folder), at(folder));
  symlinkSync(KUBERNETES_DIR, at('kubernetes/server/bin'));
  // A drill runs its cluster on the operator's machine.
  symlinkSync(findProgram('etcd') ?? '', at('bin/etcd'));
  makeImages(at('images'), [
    ...(existsSync(join(KUBERNETES_DIR, 'coredns')) ? [coreDnsImage()] : []),
    { ...BUSYBOX, names: [imageIn('nginx-pod.yml')], config: { Cmd: SERVE } },
  ]);

  await writeScript(at('bin/docker'), '[ "$1" = buildx ]');
  await writeScript(at('bin/ssh'), 'exec sh -c "$2"');
  // The program is built and in PATH already.
  await writeScript(
    at('bin/npm'),
    `case "$1 $2" in
    'run package') shift 3 && INIT_CWD=$PWD exec node scripts/package.ts "$@" ;;
    'pack ' | 'install --global') ;;
    *) exit 64 ;;
    esac`,
  );
}

interface Attachment {
  readonly variant: Variant;
  readonly home: string;
  readonly PATH: string;
  readonly site: DcosSite;
}

/** One Marathon has the apps of both. */
function answerOf(
  { marathon }: TestDcos,
  kubernetes: DcosShell['kubernetes'],
): (path: string) => object | null {
  return (path) => {
    const [ofEtcd, ofKubernetes] = [marathon.answer(path), kubernetes.answer(path)];
    if (path === '/v2/deployments') return [ofEtcd, ofKubernetes].flat();
    if (!/^\/v2\/apps(\?|$)/.test(path)) return ofEtcd ?? ofKubernetes;
    return { apps: [ofEtcd, ofKubernetes].flatMap((list) => Object(list).apps) };
  };
}

async function attachDcos(
  context: TestContext,
  dcos: TestDcos,
  kubernetes: DcosShell['kubernetes'],
  { variant, home }: Attachment,
): Promise<void> {
  const keeperOf = (id: string) => (basename(id) === 'etcd' ? dcos.marathon : kubernetes);
  const answer = answerOf(dcos, kubernetes);

  const cosmos = await startCosmos(context, {
    repository: join(home, 'www/etcd/repo.json'),
    put: (app: MarathonApp | KubernetesApp) => ('cmd' in app ? kubernetes.put(app) : dcos.marathon.put(app)),
    restart: (id) => keeperOf(id).restart(id),
    remove: (id) => keeperOf(id).remove(id),
    answer,
  });
  const router = await startAdminRouter(
    'etcd',
    () => routeToEtcd(dcos),
    cosmos.url,
    answer,
    dcos.mesos.masterUrl,
  );
  context.onTestFinished(router.close);

  const env = lineOf(['env', ...Object.entries(router.environment).map((pair) => pair.join('='))]);
  await writeDcos(join(home, 'bin'), {
    variant,
    ...(variant === 'enterprise' && { store: dcos.secretsDirectory }),
    settings: { 'core.dcos_url': router.url, 'core.dcos_acs_token': LOGIN, 'core.ssl_verify': router.caFile },
    ...cosmos.commands,
    etcd: `${env} etcd-mesos --as-dcos-subcommand "$@"`,
    kubectl: `unzip -qn ~/www/etcd/${KUBECTL_ZIP} -d ~/cli && ${env} ~/cli/bin/dcos-kubectl "$@"`,
  });
}

async function keepKubernetes(
  context: TestContext,
  dcos: TestDcos,
  { variant, home, PATH, site }: Attachment,
) {
  const apps = keepApps(context, {
    hasSecrets: variant === 'enterprise',
    hosts: (app: KubernetesApp) => (isNode(app) ? site.nodeHosts : site.planeHosts),
    launch: (app, host, id) =>
      marathon.launch(onTestAgents(app, dcos, marathon, home), host, {
        id,
        isolated: isNode(app) || site.isolatesPlanes,
      }),
    passes: async (url, { host }) => (await onHost(host, 'curl', '-ksm5', '--noproxy', '*', url)) === 'ok',
  });
  const marathon: Marathon = startMarathon({
    masterUrl: dcos.mesos.masterUrl,
    apiPort: await serveMarathon(context, { ...apps, answer: answerOf(dcos, apps) }),
    programs: (_name, uri) => join(home, 'www', new URL(uri).pathname),
    secrets: join(home, 'provided'),
    image: join(home, 'images'),
    env: { PATH },
  });
  context.onTestFinished(marathon.close);
  return apps;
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
    cpSync(source, join(home, 'provided', isNode(app) ? 'node' : '', basename(containerPath)));

  const masters = isNode(app)
    ? { KUBE_MESOS_MASTER: marathon.masterAddress }
    : { ETCD_MESOS_MASTER: mesos.masterAddress };
  return { ...app, container: { volumes }, env: { ...app.env, ...masters } };
}
