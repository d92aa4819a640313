import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { isAbsolute, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import type { TestContext } from 'vitest';
import { EXAMPLE_DOWNLOADS, repositoryFile } from '../../scripts/package/universe-files.ts';
import { lineOf } from '../../src/base/shell-quote.ts';
import { LOGIN, startAdminRouter } from '../cli/admin-router.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import type { MarathonApp } from '../package/cosmos.ts';
import { startCosmos } from '../package/cosmos-server.ts';
import { writeDcos } from '../package/dcos-stand-in.ts';
import { keepApps, type Task } from '../package/marathon.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { freePorts } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { holdMounts, OWN_ETC } from './hosts.ts';
import { environmentOf, type OpenPlatform, type TestPlatform } from './site.ts';

/* Marathon and DC/OS for `start`: real schedulers on the agents a and b, each with its own /etc, and without an image. */

/** As Mesos does, with the user's primary group. The user's name follows. */
const AS_USER = ['sh', '-c', 'exec setpriv --reuid "$0" --regid "$(id -g "$0")" --clear-groups "$@"'];

async function startAgents(context: TestContext, home: string, id: string) {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const zooKeeper = await startZooKeeper();
  context.onTestFinished(async () => await zooKeeper.dispose());
  const agents = new Map<string, readonly string[]>();
  for (const name of ['a', 'b']) agents.set(name, await holdMounts(context, join(home, name), OWN_ETC));
  const logins = [...agents].map(([name, enter]) => `${name}) exec ${lineOf(enter)} sh -c "$2" ;;`);
  await writeScript(join(home, 'bin/ssh'), `case $1 in ${logins.join(' ')} esac`);
  mkdirSync(join(home, 'archive'));
  const tasks: Task[] = [];
  let sites = 0;
  const launch = async (app: MarathonApp, host: string): Promise<Task> => {
    const sandbox = mkdtempSync(join(home, 'sandbox-'));
    const enter = agents.get(host) ?? ['false'];
    const own = mkdtempSync(join(home, 'tmp-'));
    if (spawnSync('env', [...enter, 'chown', app.user, sandbox, own]).status !== 0)
      throw new Error(`Failed to create executor directory '${sandbox}': No such user '${app.user}'`);
    for (const volume of app.container.volumes) {
      if (!('hostPath' in volume)) continue;
      if (spawnSync('env', [...enter, 'test', '-e', volume.hostPath]).status !== 0)
        throw new Error(
          `Failed to launch container: Path '${volume.hostPath}' in HOST_PATH volume does not exist`,
        );
      if (!isAbsolute(volume.containerPath))
        symlinkSync(volume.hostPath, join(sandbox, volume.containerPath));
    }
    const [port = 0] = await freePorts(1);
    const env = {
      ...environmentOf(home),
      ...app.env,
      MESOS_SANDBOX: sandbox,
      TMPDIR: own,
      ETCD_MESOS_ARTIFACT_IMAGE: '',
      // Each site has an empty ZooKeeper.
      ETCD_MESOS_ZK_FRAMEWORK_PERSIST: `${app.env['ETCD_MESOS_ZK_FRAMEWORK_PERSIST']}${'-next'.repeat(sites)}`,
    };
    const words = ['etcd-mesos', ...app.args, `--port=${port}`, '--listen=127.0.0.1', '--artifact=checkout'];
    const child = spawn('env', [...enter, ...AS_USER, app.user, 'env', '-C', sandbox, ...words], {
      env,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const ended = once(child, 'exit').then(([code]) => ({
      state: 'TASK_FAILED',
      message: `Command exited with status ${code}`,
    }));
    const kill = async (): Promise<void> => {
      child.kill();
      await ended;
    };
    const task = { host: '127.0.0.1', ports: [port], ended, kill };
    tasks.push(task);
    return task;
  };
  context.onTestFinished(async () => void (await Promise.all(tasks.map((task) => task.kill()))));
  const apps = keepApps(context, { hosts: () => [...agents.keys()], launch });
  let current: MarathonApp | null = null;
  const put = (app: MarathonApp): void => {
    const stored = asMarathonStores(app);
    if (isDeepStrictEqual(stored, current)) return;
    current = stored;
    apps.put(stored);
  };
  const remove = async (): Promise<void> => {
    await apps.remove(id);
    current = null;
  };
  const platform = {
    enter: () => [],
    initFlags: `--archive ${home}/archive --zk-framework-persist zk://${zooKeeper.address}/state`,
    processes: async () => (await apps.deployed(id)).map(({ ports }) => ports).join(),
    installation: async () => JSON.stringify(current, null, 1),
    async lose() {
      await remove();
      sites += 1;
    },
  } satisfies Partial<TestPlatform>;
  return { apps, put, remove, platform };
}

/** Marathon adds its defaults and the service port that it has chosen, and stores `uris` as `fetch`. */
function asMarathonStores({
  uris,
  ...app
}: MarathonApp & { readonly uris?: readonly string[] }): MarathonApp {
  if ('version' in app) throw new Error('The version field may only be combined with the id field.');
  const portDefinitions = app.portDefinitions.map((one) => ({ ...one, port: 10_000, protocol: 'tcp' }));
  const stored: Record<string, unknown> = { ...app, disk: 0, backoffFactor: 1.15, portDefinitions };
  if (uris !== undefined) stored['fetch'] = uris.map((uri) => ({ uri, extract: true, cache: false }));
  return stored as unknown as MarathonApp;
}

type Handler = (line: string, body: string) => Promise<readonly [status: number, answer: object]>;

async function serve(context: TestContext, handle: Handler): Promise<string> {
  const server = createServer((request, response) => {
    text(request)
      .then((body) => handle(`${request.method} ${request.url}`, body))
      .then(
        ([status, answer]) => response.writeHead(status).end(JSON.stringify(answer)),
        (error: unknown) => response.writeHead(422).end(JSON.stringify({ message: String(error) })),
      );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export const onMarathon: OpenPlatform<TestPlatform> = async (context, home) => {
  const id = '/etcd-mesos-etcd';
  const { apps, put, remove, platform } = await startAgents(context, home, id);
  const url = await serve(context, async (line, body) => {
    if (line.startsWith('GET ')) {
      const answer = apps.answer(line.slice('GET '.length));
      return answer === null ? [404, { message: 'App does not exist' }] : [200, answer];
    }
    if (line === `PUT /v2/apps${id}?force=true&partialUpdate=false`) put(JSON.parse(body));
    else if (line === `POST /v2/apps${id}/restart?force=true`) apps.restart(id);
    else if (line === `DELETE /v2/apps${id}?force=true`) await remove();
    else return [404, { message: 'URI not found' }];
    return [200, { deploymentId: 'a-deployment' }];
  });
  return {
    ...platform,
    initFlags: `${platform.initFlags} --run-with marathon --artifact-image etcd-mesos:0`,
    startFlags: `--marathon ${url}/`,
    program: 'etcd-mesos',
    deleteApp: `curl -sf -X DELETE '${url}/v2/apps${id}?force=true'`,
  };
};

export const onDcos: OpenPlatform<TestPlatform> = async (context, home) => {
  const { apps, put, remove, platform } = await startAgents(context, home, '/etcd');
  const repository = join(home, 'repo.json');
  writeFileSync(repository, repositoryFile(EXAMPLE_DOWNLOADS));
  const cosmos = await startCosmos(context, {
    repository,
    put,
    remove,
    restart: apps.restart,
    answer: apps.answer,
  });
  const firstTask = (): string | number => {
    const [task] = apps.running('/etcd');
    if (task === undefined) return 404;

    const { labels } = Object(apps.answer('/v2/apps/etcd')).app;
    return `${labels.DCOS_SERVICE_SCHEME}://${task.host}:${task.ports[0]}`;
  };
  const router = await startAdminRouter('etcd', firstTask, cosmos.url, apps.answer);
  context.onTestFinished(async () => await router.close());
  const variables = lineOf(Object.entries(router.environment).map((pair) => pair.join('=')));
  await writeDcos(join(home, 'bin'), {
    variant: 'open',
    settings: { 'core.dcos_url': router.url, 'core.dcos_acs_token': LOGIN, 'core.ssl_verify': router.caFile },
    ...cosmos.commands,
    etcd: `env ${variables} etcd-mesos --as-dcos-subcommand "$@"`,
  });
  return {
    ...platform,
    initFlags: `${platform.initFlags} --run-with dcos`,
    startFlags: '',
    program: 'dcos etcd --name=etcd',
    deleteApp: 'dcos marathon app remove --force /etcd',
    async lose() {
      await platform.lose();
      rmSync(join(home, 'bin/changes'));
    },
  };
};
