import { globSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import path from 'node:path';

/* Every suite is declared here and nowhere else. vitest.config.ts and scripts/check read this table. */

/** `--all` runs the first three tiers. A suite of the last runs only by name. */
export type Tier = 'first' | 'integration' | 'long' | 'named';

/** What scripts/lib/test-tools.sh can install. */
export type Tool =
  | 'bindfs'
  | 'ca-tools'
  | 'clients'
  | 'debian-etcd'
  | 'debootstrap'
  | 'etcd'
  | 'go'
  | 'kubernetes'
  | 'networking'
  | 'prometheus'
  | 's3'
  | 'strace'
  | 'systemd'
  | 'utilities'
  | 'zookeeper';

export interface Suite {
  readonly name: string;
  readonly tier: Tier;
  /**
   * Its folders and files in test/, without `.test.ts`. Default: its name. A file belongs to the suite with the longest
   * path that leads to it.
   */
  readonly paths?: readonly string[];
  /** In place of `paths`: patterns for files of other suites, which it runs again in other surroundings. */
  readonly repeats?: { readonly include: readonly string[]; readonly exclude?: readonly string[] };
  /**
   * `modules`: files share a process and its imports, which makes small ones twice as fast.
   * `scenarios`: each file has its own process, and starts servers.
   */
  readonly runs: 'modules' | 'scenarios';
  /** For each test and each hook. It only ends what hangs, so it allows for a busy machine. */
  readonly timeoutMin: number;
  /** How many `concurrent` tests of one file run at once. Default: 5. */
  readonly maxConcurrency?: number;
  readonly tools?: readonly Tool[];
  /**
   * What a file of a long scenario cannot share. `machine`: nothing runs beside it. `ports`: it listens on etcd's or the
   * scheduler's default port, so only one such file runs at a time.
   */
  readonly exclusive?: 'machine' | 'ports';
  /**
   * For `--since`: the folders and files of src/ whose behaviour this long suite tests, without `.ts`. A source file that
   * no suite names is covered where it is imported.
   */
  readonly covers?: readonly string[];
  /** Runs on the Apache Mesos in MESOS_DIR, with this isolation. */
  readonly mesos?: 'posix' | 'linux';
  readonly env?: Readonly<Record<string, string>>;
}

const USUAL_TOOLS: readonly Tool[] = ['go', 'etcd', 'utilities', 's3', 'zookeeper'];

/** What all scenarios of a tier get. Go builds etcd 3.6: the first tier uses Go if it is there, and does not install it. */
const BASIC_TOOLS: Readonly<Record<Tier, readonly Tool[]>> = {
  first: ['etcd'],
  integration: USUAL_TOOLS,
  long: [...USUAL_TOOLS, 'debian-etcd'],
  named: USUAL_TOOLS,
};

type Details = Partial<Omit<Suite, 'name' | 'tier' | 'runs'>>;

function modules(name: string, tier: Tier, details: Details = {}): Suite {
  return { name, tier, runs: 'modules', timeoutMin: 5, ...details };
}

function scenarios(name: string, tier: Tier, details: Details = {}): Suite {
  const tools = [...BASIC_TOOLS[tier], ...(details.tools ?? [])];
  return { name, tier, runs: 'scenarios', timeoutMin: tier === 'long' ? 15 : 5, ...details, tools };
}

function onMesos(name: string, include: readonly string[], details: Details = {}): Suite {
  // The first kills a scheduler forty times, and the second tests `etcd-mesos local` itself.
  const exclude = ['e2e/crash', 'e2e/local-up'];
  return scenarios(name, 'long', { repeats: { include, exclude }, mesos: 'posix', ...details });
}

/** The cores that tests use. Beyond six, memory and the disk are the limit. */
export const CORES: number = Math.min(availableParallelism(), 6);

const CLUSTER_BYTES = 3 * 2 ** 30;

/** How many files of long scenarios a machine carries at once. A cluster waits for about a third of its time. */
export function clustersFor(cores: number, memoryBytes: number): number {
  return Math.max(1, Math.floor(Math.min(cores * 1.5, memoryBytes / CLUSTER_BYTES)));
}

export const CLUSTERS: number = clustersFor(CORES, totalmem());

const END_TO_END = ['{e2e,production,operations}/*'];

/** @param names separated by spaces */
const within = (folder: string, names: string): string[] =>
  names.split(' ').map((name) => `${folder}/${name}`);
const LOOP = within('framework', 'loop run-pass record-keeper take-over terms');

/** In the order in which they begin. */
export const SUITES: readonly Suite[] = [
  modules('unit', 'first'),
  modules('package', 'first'),
  modules('replay', 'first'),
  modules('sim/chosen', 'first', { maxConcurrency: CORES }),
  scenarios('smoke', 'first', { paths: ['e2e/closed-cluster', 'e2e/archive', 'e2e/recovery', 'e2e/proxy'] }),
  scenarios('released', 'first', { paths: ['compatibility/samples', 'compatibility/surface'] }),

  modules('slow', 'integration', { tools: [...USUAL_TOOLS, 'prometheus'] }),
  modules('format-1', 'integration', {
    repeats: {
      include: ['backup/{log,restore}/*', 'backup/**/{altered,archivers}-*-fuzz*', 'backup/copy/copier*'],
    },
    env: { ETCD_MESOS_TEST_ARCHIVE_FORMAT: '1' },
  }),
  modules('sim', 'integration', { timeoutMin: 10 }),
  modules('contract', 'integration', { tools: USUAL_TOOLS }),
  scenarios('real-etcd', 'integration'),
  scenarios('e2e', 'integration'),
  scenarios('compatibility', 'integration', { timeoutMin: 10 }),
  scenarios('real-mesos', 'integration', { mesos: 'posix' }),

  modules('sim/mutants', 'long', { timeoutMin: 10, maxConcurrency: CORES, covers: ['reconcile'] }),
  modules('sim/lives', 'long', { timeoutMin: 10, covers: ['reconcile', ...LOOP] }),
  modules('fuzz', 'long', {
    repeats: { include: ['**/*fuzz*'] },
    env: { FUZZ_SCALE: '10' },
    timeoutMin: 10,
    covers: within('backup', 'archiver bolt format log upkeep wal'),
  }),
  // It fills every core itself.
  scenarios('archive/busy-host', 'long', { exclusive: 'machine', covers: ['runtime/archive'] }),
  // Beside another cluster, the pause of a move outlasts the 10 seconds that Kubernetes gives a leader.
  scenarios('kubernetes/move-in', 'long', {
    exclusive: 'machine',
    tools: ['kubernetes'],
    covers: ['reconcile/recovery/move-in', 'framework/recovery/old-etcd', 'proxy/members/old-members'],
  }),
  // Beside another cluster, a defragmentation outlasts the 15 seconds for which the proxy keeps its streams.
  scenarios('clients', 'long', {
    exclusive: 'machine',
    tools: ['clients'],
    covers: within('proxy', 'gateway members'),
  }),
  // The longest files, and those that take turns, begin first. Otherwise the run would end with one file at a time.
  scenarios('manual', 'long', {
    exclusive: 'ports',
    timeoutMin: 30,
    tools: ['systemd'],
    covers: ['cli', 'install', ...within('runtime', 'direct log')],
  }),
  scenarios('package/start', 'long', {
    exclusive: 'ports',
    covers: ['protocol/options', 'runtime/artifact'],
  }),
  scenarios('start', 'long', { timeoutMin: 30, tools: ['systemd'], covers: ['cli/setup', 'install'] }),
  scenarios('e2e/crash', 'long', { covers: [...LOOP, ...within('reconcile', 'cluster seats')] }),
  scenarios('kubernetes', 'long', {
    tools: ['kubernetes', 'networking'],
    covers: [
      'undo',
      ...within('cli', 'history control-plane'),
      ...within('runtime', 'history kubernetes'),
      'proxy/gateway',
    ],
  }),
  scenarios('proxy/cluster', 'long', { tools: ['strace'], covers: ['proxy', 'cli/proxy', 'runtime/proxy'] }),
  scenarios('operations', 'long', {
    covers: [
      ...within('reconcile', 'cluster commands members seats space updates versions'),
      ...within('cli', 'dcos operations status'),
      ...within('framework', 'api members'),
      ...within('runtime', 'dcos member'),
      'member',
    ],
  }),
  scenarios('tls', 'long', {
    tools: ['kubernetes', 'ca-tools'],
    covers: [
      ...['cli/tls', 'framework/tls', 'protocol/tls', 'reconcile/tls', 'proxy/certificate'],
      ...within('runtime', 'http password tls'),
    ],
  }),
  scenarios('recovery', 'long', {
    tools: ['networking'],
    covers: [
      ...['cli/recovery', 'framework/recovery', 'member/recovery', 'protocol/recovery'],
      ...within('backup', 'recovery restore wal'),
      ...within('reconcile', 'places recovery'),
      ...within('runtime', 'direct recovery restore'),
    ],
  }),
  scenarios('production', 'long', {
    tools: ['networking'],
    covers: [
      ...['local', 'mesos', 'zookeeper'],
      ...within('framework', 'adoption mesos placement tasks'),
      ...within('reconcile', 'cluster seats'),
      ...within('runtime', 'machine scheduler state trial'),
    ],
  }),
  scenarios('archive', 'long', {
    covers: ['backup', 'undo', 'cli/backup', 'archiving', 'framework/archiving', 'runtime/archive'],
  }),
  scenarios('archive/ailing-locations', 'long', {
    maxConcurrency: 2,
    tools: ['bindfs'],
    covers: [...within('backup', 'archiver snapshot'), 'runtime/archive'],
  }),
  scenarios('follow', 'long', {
    timeoutMin: 30,
    maxConcurrency: 3,
    tools: ['kubernetes', 'networking', 'ca-tools', 'systemd'],
    covers: ['backup/follow', 'cli/help', 'follower', 'archiving'],
  }),
  scenarios('drills/cluster', 'long', {
    covers: ['drills', 'cli/drill', 'framework/drills', 'reconcile/drills', 'runtime/drills'],
  }),
  scenarios('monitoring/cluster', 'long', {
    tools: ['prometheus', 'strace'],
    covers: ['assessment', 'framework/view', 'runtime/diagnostics'],
  }),
  scenarios('page', 'long', { covers: ['assessment', ...within('framework', 'page timeline')] }),
  scenarios('docker', 'long', {
    tools: ['debootstrap'],
    covers: ['protocol/image-layout', 'runtime/artifact'],
  }),
  // The local Mesos has no quotas.
  scenarios('production/quota', 'long', { mesos: 'posix' }),
  onMesos('real-mesos-posix', END_TO_END),
  // Isolation changes what a task sees of files, users and processes, and what an agent leaves behind.
  onMesos(
    'real-mesos-linux',
    ['e2e/{agent-files,cluster-owner,recovery,storage}', 'production/task-groups'],
    {
      mesos: 'linux',
    },
  ),
  onMesos('recovery-real-mesos', ['recovery/{disasters,old-epoch,policy,restoring,sources}']),
  onMesos('proxy-real-mesos', ['proxy/cluster/*'], { tools: ['strace'] }),
  onMesos('kubernetes-real-mesos', ['kubernetes/*'], { tools: ['kubernetes'] }),
  onMesos('manual-real-mesos', ['manual/first-cluster'], { timeoutMin: 30, tools: ['systemd'] }),

  scenarios('conformance', 'named', { exclusive: 'machine', timeoutMin: 300 }),
  scenarios('soak', 'named', { exclusive: 'machine', paths: ['../bench/soak'], timeoutMin: 60 }),
];

/** The version that the README installs. Scenarios use it unless TEST_ETCD names another. */
export const USUAL_ETCD = '3.6';

const ROOT = path.dirname(import.meta.dirname);

function matching(patterns: readonly string[]): readonly string[] {
  return globSync(
    patterns.map((pattern) => path.join('test', `${pattern}.test.ts`)),
    { cwd: ROOT },
  ).toSorted();
}

let owned: ReadonlyMap<string, readonly string[]> | undefined;

/** Returns the suite's test files, relative to the project's root. */
export function filesOf({ name, repeats }: Suite): readonly string[] {
  if (repeats !== undefined) {
    const excluded = matching(repeats.exclude ?? []);
    return matching(repeats.include).filter((file) => !excluded.includes(file));
  }
  owned ??= Map.groupBy(matching(['**/*', '../bench/**/*']), ownerOf);
  return owned.get(name) ?? [];
}

const CLAIMS = SUITES.filter(({ repeats }) => repeats === undefined)
  .flatMap(({ name, paths = [name] }) => paths.map((own) => ({ name, prefix: path.join('test', own) })))
  .toSorted((one, other) => other.prefix.length - one.prefix.length);

/** Returns the name of the one suite that a test file belongs to. */
export function ownerOf(file: string): string {
  const claim = CLAIMS.find(({ prefix }) => file === `${prefix}.test.ts` || file.startsWith(`${prefix}/`));
  return claim?.name ?? (file.endsWith('.slow.test.ts') ? 'slow' : 'unit');
}
