import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, globSync, mkdtempSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import type { Cleanup } from '../cleanups.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { clock, freePorts, GiveUp, until } from '../wait.ts';
import type { Cluster, Member } from './init-cluster.ts';
import { exampleIn } from './page.ts';

export const POSTGRES: string | undefined = globSync('/usr/lib/postgresql/*/bin/initdb').map((file) =>
  join(file, '..'),
)[0];

const run = promisify(execFile);
const LEADS = /no action.*the leader with the lock/;
const FOLLOWS = /no action.*a secondary, and following a leader/;
/** A little less than Patroni's `loop_wait`. */
const BEFORE_RENEWAL_MS = 9_500;

/** A primary and a replica of PostgreSQL, under Patroni with its default times. */
export interface Patroni {
  /** Resolves just before the primary renews its lease, which is when a failure hurts most. */
  beforeRenewal(): Promise<void>;
  /** Waits until the primary has renewed its lock, and both have seen a change in etcd. */
  awaitWork(): Promise<void>;
  /** The log lines in which either has changed its role. */
  roleChanges(): readonly string[];
  /** Gives a direct Patroni the certificate that was last issued. */
  installCertificate(): Promise<void>;
}

/** @param members to connect to directly. Patroni chooses among them. */
export async function startPatroni(
  cleanup: Cleanup,
  cluster: Cluster,
  members?: readonly Member[],
): Promise<Patroni> {
  const folder = mkdtempSync(join(cluster.home, 'patroni-'));
  const scope = basename(folder);
  const files = { cacert: 'ca.pem', cert: 'app.crt', key: 'app.key' };
  const installCertificate = async (): Promise<void> => {
    for (const file of Object.values(files)) copyFileSync(join(cluster.home, file), join(folder, file));
    await run('chown', ['nobody', '.', ...Object.values(files)], { cwd: folder });
  };
  await installCertificate();
  const example = parse(exampleIn('yaml', cluster)) as { etcd3: object; bootstrap: { dcs: object } };
  const settings = {
    scope,
    etcd3: members
      ? { protocol: 'https', hosts: members.map(({ url }) => new URL(url).host), ...files }
      : example.etcd3,
    bootstrap: { ...example.bootstrap, initdb: ['no-sync', { auth: 'trust' }] },
  };
  const primary = await startNode(cleanup, folder, 'primary', settings);
  await primary.awaitNext(/initialized a new cluster/);
  const replica = await startNode(cleanup, folder, 'replica', settings);
  await replica.awaitNext(FOLLOWS);
  // failsafe_mode protects only once the primary has stored the list of nodes, which it does with a renewal.
  await primary.awaitNext(LEADS);
  const nodes = [primary, replica];
  return {
    installCertificate,
    roleChanges: () => nodes.flatMap(({ lines }) => lines.filter((line) => /demot|promot/i.test(line))),
    async beforeRenewal() {
      await primary.awaitNext(LEADS);
      await clock.sleep(BEFORE_RENEWAL_MS);
    },
    async awaitWork() {
      const changed = { ...example.bootstrap.dcs, postgresql: { parameters: { work_mem: '5MB' } } };
      await Promise.all([
        ...nodes.map((node) => node.awaitNext(/Changed work_mem/)),
        primary.awaitNext(LEADS),
        replica.awaitNext(FOLLOWS),
        cluster.keys.put(`/service/${scope}/config`, JSON.stringify(changed)),
      ]);
    },
  };
}

async function startNode(cleanup: Cleanup, folder: string, name: string, settings: object) {
  const [api, sql] = (await freePorts(2)).map((port) => ({
    listen: `127.0.0.1:${port}`,
    connect_address: `127.0.0.1:${port}`,
  }));
  const postgresql = {
    ...sql,
    bin_dir: POSTGRES,
    data_dir: join(folder, name),
    pgpass: join(folder, `${name}.pgpass`),
    basebackup: ['no-sync', { checkpoint: 'fast' }],
    parameters: { unix_socket_directories: '', fsync: 'off', dynamic_shared_memory_type: 'mmap' },
    authentication: { superuser: { username: 'postgres' }, replication: { username: 'replicator' } },
  };
  const file = join(folder, `${name}.yml`);
  writeFileSync(
    file,
    JSON.stringify({ ...settings, name, restapi: api, postgresql, watchdog: { mode: 'off' } }),
  );
  // PostgreSQL would outlive Patroni, but not its namespace. The shell stays root, because a new user loses --kill-child.
  const isolated = [
    '--pdeathsig=KILL',
    'unshare',
    '--pid',
    '--ipc',
    '--mount-proc',
    '--kill-child',
    'sh',
    '-c',
  ];
  const patroni =
    'setpriv --reuid nobody --regid nogroup --clear-groups python3 -S -m patroni "$0" 2>&1; exit';
  const child = spawn('setpriv', [...isolated, patroni, file], {
    cwd: folder,
    env: { PATH: '/usr/bin:/bin', PYTHONPATH: join(folder, '../python') },
    stdio: ['ignore', 'pipe', 'inherit'],
    detached: true,
  });
  const closed = once(child, 'close');
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line));
  cleanup.onTestFinished(async ({ task }) => {
    child.kill('SIGKILL');
    await closed;
    if (task.result?.state === 'fail')
      console.log(
        [
          file,
          ...lines.filter((line) => / (INFO|WARNING|ERROR): (?!no action)|Error/.test(line)).slice(-30),
        ].join('\n'),
      );
  });
  const awaitNext = async (pattern: RegExp): Promise<void> => {
    const { length } = lines;
    await until(`${pattern} from ${file}`, PHASE_MS_MAX, () => {
      if (child.exitCode !== null) throw new GiveUp(`Patroni has exited with ${child.exitCode}`);
      return lines.slice(length).some((line) => pattern.test(line));
    });
  };
  return { lines, awaitNext };
}
