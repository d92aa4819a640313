import { execFileSync, spawn } from 'node:child_process';
import { chmod, cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import path from 'node:path';
import { expect, type TestContext } from 'vitest';
import { quote } from '../../../src/base/shell-quote.ts';
import type { LocalAgentOptions, LocalCluster } from '../../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { type SchedulerProcess, watchScheduler } from '../../e2e/scheduler-process.ts';
import { agentNames } from '../../e2e/small-agents.ts';
import { isRealMesos, startMesos } from '../../mesos-under-test.ts';
import { lacksZooKeeper, skipUnless, skipWithout } from '../../needs.ts';
import { writeScript } from '../../runtime/artifact/fake-parts.ts';
import { UNDER_SECCOMP } from '../../seccomp.ts';
import { clock, freePorts, until } from '../../wait.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';
import type { MarathonApp } from '../cosmos.ts';
import type { DcosStandIn } from '../dcos-stand-in.ts';
import { keepApps, type MarathonApps, type Task } from '../marathon.ts';
import { buildImageStandIn, type ImageStandIn } from './image-stand-in.ts';

export const WAIT_MS_MAX = 200_000;
export const AGENT = { cpus: 4, memMb: 8192, diskMb: 16_384 } as const;
/** Mesos gives a silent host up after five minutes, and offers it until then. */
export const PINGS_OF_DCOS = { agentPingTimeoutMs: 15_000, agentPingTimeoutsMax: 20 } as const;
const POLL_MS = 250;

export interface SchedulerTask extends SchedulerProcess {
  readonly sandbox: string;
}
/** It runs outside Mesos, but stands for a task on `agent`. */
type KeptScheduler = Task & { readonly scheduler: SchedulerTask; readonly agent: string };

/**
 * The parts of DC/OS that a rendered app needs. Apps and the members' tasks run under its seccomp profile. The agents
 * cannot run images, so members use the tarball. Everything is stopped when the test ends.
 */
export interface TestDcos {
  readonly mesos: LocalCluster;
  readonly marathon: MarathonApps<MarathonApp, KeptScheduler>;
  readonly image: ImageStandIn;
  readonly directory: string;
  /** The directory that stands in for the secret store. */
  readonly secretsDirectory: string;
  /** Makes the image of this name from another built checkout. Every other name stands for `image`. */
  addImage(name: string, root: string): Promise<void>;
  addSecrets(secrets: Readonly<Record<string, string>>): Promise<void>;
  /**
   * Gives the app to Marathon, waits for the deployment and for an active scheduler, and returns the first task.
   * @param caFile the CA bundle that DC/OS Enterprise would provide
   */
  deploy(app: MarathonApp, caFile?: string): Promise<SchedulerTask>;
}

interface DcosKind {
  readonly variant?: DcosStandIn['variant'];
  /** Whether an app runs as its own user, who must exist. That needs root. */
  readonly switchesUser?: boolean;
}

export async function startTestDcos(
  context: TestContext,
  agents: readonly LocalAgentOptions[] = agentNames(3).map((hostname) => ({ hostname, ...AGENT })),
  { variant = 'enterprise', switchesUser = false }: DcosKind = {},
): Promise<TestDcos> {
  skipWithout(context, 'etcd', 'setpriv');
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-package-'));
  context.onTestFinished(async () => await rm(directory, { recursive: true, force: true }));
  await chmod(directory, 0o755);
  const image = await buildImageStandIn(context, path.join(directory, 'image'));
  const zooKeeper = await startZooKeeper();
  context.onTestFinished(async () => await zooKeeper.dispose());
  const mesos = await startMesos(
    {
      directory: path.join(directory, 'mesos'),
      zookeeper: `zk://${zooKeeper.address}/mesos`,
      agents,
      ...PINGS_OF_DCOS,
    },
    await withConfinedShell(directory),
  );
  context.onTestFinished(async () => await mesos.close());
  const secretsDirectory = path.join(directory, 'secrets');
  const images = new Map<string, ImageStandIn>();
  const choices = await writeOpenChoices(directory);
  let bundle: string | undefined;
  const launch = async (app: MarathonApp, agent: string): Promise<KeptScheduler> => {
    const sandbox = await mkdtemp(path.join(directory, 'sandbox-'));
    if (bundle !== undefined) await cp(bundle, path.join(sandbox, '.ssl/ca-bundle.crt'));
    await provideVolumes(app, sandbox, secretsDirectory);
    const [port = 0] = await freePorts(1);
    const { environment, enter, entrypoint } = images.get(app.container.docker.image) ?? image;
    const env = {
      ...environment,
      ...withZooKeeper(app.env, zooKeeper.address),
      // The cluster of another release exists already, and must stay as it is.
      ...(images.size === 0 && Object.fromEntries(choices.filter(([name]) => !app.env[name]))),
      ...taskVariables(app, sandbox, port),
      TMPDIR: await mkdtemp(path.join(directory, 'tmp-')),
    };
    if (switchesUser) execFileSync('chown', ['-h', app.user, sandbox, env.TMPDIR]);
    const asUser = switchesUser
      ? ['setpriv', `--reuid=${app.user}`, `--regid=${groupOf(app.user)}`, '--init-groups']
      : [];
    const [program, ...args] = [...enter, ...asUser, ...entrypoint, ...app.args];
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    const scheduler = { ...watchScheduler(child, sandbox), sandbox };
    const ended = scheduler.ended.then(({ code, stderr }) => {
      if (code) console.log(stderr);
      const how = code === null ? 'terminated with signal Killed' : `exited with status ${code}`;
      return { state: code === 0 ? 'TASK_FINISHED' : 'TASK_FAILED', message: `Command ${how}` };
    });
    return { scheduler, agent, host: '127.0.0.1', ports: [port], ended, kill: scheduler.stop };
  };
  const launches: Promise<KeptScheduler>[] = [];
  context.onTestFinished(async () => {
    for (const task of launches) await (await task).scheduler.kill();
  });
  const marathon = keepApps(context, {
    hasSecrets: variant === 'enterprise',
    hosts: () => agents.map(({ hostname }) => hostname),
    launch: (app: MarathonApp, agent) => {
      const task = launch(app, agent);
      launches.push(task);
      return task;
    },
  });
  return {
    mesos,
    marathon,
    image,
    directory,
    secretsDirectory,
    addImage: async (name, root) =>
      void images.set(
        name,
        await buildImageStandIn(context, path.join(directory, `image-${images.size}`), root),
      ),
    addSecrets: async (secrets) => await writeFiles(secretsDirectory, secrets),
    deploy: async (app, caFile) => {
      bundle = caFile;
      marathon.put(app);
      const [{ scheduler }] = await marathon.deployed(app.id);
      await awaitView('the scheduler serves its API', scheduler, () => true);
      expect((await fetch(`${scheduler.apiUrl()}${app.readinessChecks[0].path}`)).status).toBe(200);
      return scheduler;
    },
  };
}

const groupOf = (user: string): string => execFileSync('id', ['-g', user], { encoding: 'utf8' }).trim();

/** What a new cluster needs, for an app that lacks the defaults of a site's package. The app's own variables win. */
async function writeOpenChoices(directory: string): Promise<readonly (readonly [string, string])[]> {
  await writeFiles(directory, { 'zk.auth': 'etcd:secret\n' });
  await writeFile(path.join(directory, 'order-key.pem'), createOrderKey().pem, { mode: 0o600 });
  return Object.entries({
    ETCD_MESOS_TLS: 'off',
    ETCD_MESOS_ARCHIVE: 'none',
    ETCD_MESOS_ARCHIVE_KEY_FILE: 'none',
    ETCD_MESOS_ZK_AUTH_FILE: path.join(directory, 'zk.auth'),
    ETCD_MESOS_ORDER_KEY_FILE: path.join(directory, 'order-key.pem'),
  });
}

/** Like the real router, this one uses the first running task of the app `etcd`, healthy or not. */
export function routeToEtcd({ marathon }: TestDcos, scheme = 'https'): string | number {
  const [task] = marathon.running('etcd');
  return task === undefined ? 404 : `${scheme}://${task.host}:${task.ports[0]}`;
}

/** Returns an environment for agents whose `sh`, which starts every task, runs under the seccomp profile. Nodes ask for none. */
async function withConfinedShell(directory: string): Promise<NodeJS.ProcessEnv> {
  const folder = path.join(directory, 'bin');
  await mkdir(folder);
  const confined = `exec ${UNDER_SECCOMP.map(quote).join(' ')} /bin/sh "$@"`;
  await writeScript(path.join(folder, 'sh'), `[ -z "$KUBE_NODE_DIR" ] || exec /bin/sh "$@"\n${confined}`);
  return { ...process.env, PATH: `${folder}:${process.env['PATH']}` };
}

export async function awaitMembers(scheduler: SchedulerProcess, voters = 3): Promise<PublishedView> {
  return await awaitView(
    `${voters} healthy members`,
    scheduler,
    ({ health }) => health.state === 'healthy' && health.voters === voters,
  );
}

async function awaitView(
  what: string,
  scheduler: SchedulerProcess,
  holds: (view: PublishedView) => boolean,
): Promise<PublishedView> {
  return await until(what, WAIT_MS_MAX, async () => {
    await clock.sleep(POLL_MS);
    const view = await scheduler.view();
    if (!holds(view)) throw new Error(JSON.stringify([view.health, view.blocked]));
    return view;
  });
}

async function writeFiles(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    const file = path.join(directory, name);
    await mkdir(path.dirname(file), { recursive: true });
    await writeFile(file, content);
  }
}

async function provideVolumes(app: MarathonApp, sandbox: string, secretsDirectory: string): Promise<void> {
  for (const volume of app.container.volumes) {
    const target = path.resolve(sandbox, volume.containerPath);
    if ('secret' in volume)
      await cp(path.join(secretsDirectory, app.secrets[volume.secret]?.source ?? ''), target);
    else if (volume.hostPath !== target) await symlink(volume.hostPath, target);
  }
}

/** Points the app at the test's ZooKeeper, so that a test never reaches a real DC/OS master. */
function withZooKeeper(env: MarathonApp['env'], address: string): MarathonApp['env'] {
  const entries = Object.entries(env).map(
    ([name, value]) => [name, value.replace('master.mesos:2181', address)] as const,
  );
  expect(entries.join()).not.toContain('master.mesos');
  return Object.fromEntries(entries);
}

function taskVariables({ id }: MarathonApp, sandbox: string, port: number): NodeJS.ProcessEnv {
  return {
    MESOS_SANDBOX: sandbox,
    MESOS_ALLOCATION_ROLE: 'slave_public',
    MARATHON_APP_ID: path.posix.join('/', id),
    MARATHON_APP_LABEL_DCOS_PACKAGE_NAME: 'etcd',
    MARATHON_APP_ENFORCE_GROUP_ROLE: 'FALSE',
    LIBPROCESS_IP: '127.0.0.1',
    PORT0: String(port),
    PORT_API: String(port),
    // These agents cannot switch to service.user.
    ...(isRealMesos || userInfo().uid !== 0 ? { ETCD_MESOS_USER: userInfo().username } : {}),
    // Keep the S3 client away from the credentials of the machine that runs the tests.
    HOME: sandbox,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}
