import { existsSync } from 'node:fs';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { MesosPrograms } from '../../../src/local/cluster/mesos-programs.ts';
import { startLocalCluster } from '../../../src/runtime/trial/start-local-cluster.ts';
import { PROGRAM } from '../../built-program.ts';
import { startScheduler } from '../../e2e/scheduler-process.ts';
import { MESOS_HOMES } from '../../mesos-under-test.ts';
import { skipUnless } from '../../needs.ts';
import { removeAgentLeftovers } from '../../real-mesos/agent-leftovers.ts';
import { createApacheMesos } from '../../real-mesos/apache-mesos.ts';
import { docker } from '../docker-command.ts';
import { IMAGE, prepareImage } from '../image.ts';
import { watchService } from './service.ts';

const { missing } = await prepareImage();
/** An optional part of a Mesos installation. */
const DOCKER_EXECUTOR = 'libexec/mesos/mesos-docker-executor';

test.skipIf(missing !== null).for(MESOS_HOMES)(
  'members run in the agent’s Docker engine, and keep their data when a container is killed: %s',
  async (home, context) => {
    skipUnless(context, existsSync(path.join(home, DOCKER_EXECUTOR)), `${DOCKER_EXECUTOR} in MESOS_DIR`);
    await using cleanups = new AsyncDisposableStack();
    const directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-containerizer-'));
    cleanups.defer(() => rm(directory, { recursive: true, force: true }));
    await chmod(directory, 0o755);
    cleanups.defer(async () => {
      for (const id of await containersIn(directory)) await docker(['rm', '--force', id]);
    });
    const mesos = await startLocalCluster({
      directory: path.join(directory, 'mesos'),
      agents: [1, 2, 3].map((number) => ({
        hostname: `agent-${number}`,
        cpus: 2,
        memMb: 4096,
        diskMb: 8192,
      })),
      program: [process.execPath, PROGRAM],
      programs: withDocker(createApacheMesos({ home, isolation: 'posix', path: process.env['PATH'] ?? '' })),
      environment: process.env,
    });
    cleanups.defer(() => mesos.close());
    const version = /3\.\d+\.\d+/.exec(
      await docker(['run', '--rm', '--entrypoint=etcd', IMAGE, '--version']),
    )?.[0];
    const args = [
      `--artifact-image=${IMAGE}`,
      `--artifact-etcd-version=${version}`,
      '--containerizer=docker',
      '--user=nobody',
    ];
    const scheduler = startScheduler({ isOpen: true, masterUrl: mesos.masterUrl, directory, args });
    cleanups.defer(() => scheduler.kill());
    const service = watchService(() => scheduler.view(), cleanups);

    const before = await service.whole('started');
    const [first = '', ...others] = await containersIn(directory);
    expect(others).toHaveLength(2);
    expect(await docker(['top', first, '-o', 'pid,uid,comm'])).toMatch(/ 65534 +etcd$/m);
    await docker(['kill', first]);
    const after = await service.whole('a container was killed', ({ members }) =>
      members.some(({ task }, at) => task !== before.members[at]?.task),
    );
    expect(after.members.map(({ memberId }) => memberId)).toEqual(
      before.members.map(({ memberId }) => memberId),
    );
  },
);

function withDocker(programs: MesosPrograms): MesosPrograms {
  // Without the last flag, each agent would remove the containers of all other agents on this engine.
  const flags = ['--containerizers=docker,mesos', '--switch_user=true', '--docker_kill_orphans=false'];
  return {
    ...programs,
    agent: (agent) => {
      const [program, ...others] = programs.agent(agent).words;
      return {
        words: [
          program,
          ...others.filter((word) => !/^--(containerizers|switch_user)=/.test(word)),
          ...flags,
        ],
      };
    },
    release: removeAgentLeftovers,
  };
}

/** Returns the IDs of the containers whose sandbox is in `directory`. */
async function containersIn(directory: string): Promise<readonly string[]> {
  const lines = (await docker(['ps', '--all', '--no-trunc', '--format={{.ID}} {{.Mounts}}'])).split('\n');
  return lines.filter((line) => line.includes(directory)).map((line) => line.slice(0, line.indexOf(' ')));
}
