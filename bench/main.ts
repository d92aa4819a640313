import { parseArgs } from 'node:util';
import { benchBinary } from './bench-etcd.ts';
import { type Build, findBuilds } from './builds.ts';
import { type Benchmark, type BenchResult, MissingRequirement, print } from './harness.ts';
import { enterOwnNetwork } from './hosts.ts';
import { leaveNothingBehind } from './leftovers.ts';
import { describeMachine } from './machine.ts';
import type { SizeOptions } from './size/load.ts';

type Loaders = Readonly<Record<string, (builds: readonly Build[]) => Promise<Benchmark>>>;

/** These take `--against` and `--profiles`. */
const COMPARING: Loaders = {
  archiving: async (builds) => (await import('./size/archiving.ts')).archivingOf(builds, sized(128, 300)),
  day: async (builds) => (await import('./size/day.ts')).dayOf(builds, sized(384, HALF_IDLE_RATE), skipped),
  follow: async (builds) => (await import('./size/follow.ts')).benchFollow(builds, sized(32, 300)),
  history: async (builds) =>
    (await import('./history.ts')).historyOf(builds, sized(100).sizeMib, Number(values.rate) || null),
  'history-long': async (builds) =>
    (await import('./history-long.ts')).longHistoryOf(builds, Number(values.hours)),
  largest: async (builds) => (await import('./size/benchmarks.ts')).largestOf(builds, sized(6144)),
  'move-in': async (builds) => (await import('./move-in.ts')).moveInOf(builds, sizesMib),
  pause: async (builds) => (await import('./pause.ts')).pauseOf(builds),
  'proxy-lists': async (builds) => (await import('./proxy-lists.ts')).proxyListsOf(builds),
  recovery: async (builds) => (await import('./recovery.ts')).recoveryOf(builds, recovery),
  'recovery-aged': async (builds) =>
    (await import('./recovery.ts')).recoveryOf(builds, { ...recovery, isAged: true }),
};
const BENCHMARKS: Loaders = {
  ...COMPARING,
  'bad-day': async (builds) => (await import('./size/day.ts')).badDayOf(builds, sized(384, HALF_IDLE_RATE)),
  'follow-large': async (builds) => (await import('./size/follow.ts')).benchFollowLarge(builds, sized(2048)),
  limits: async (builds) =>
    (await import('./size/benchmarks.ts')).limitsOf(
      builds,
      sized(SIZE_MIB_MAX),
      Number(values.mem) || undefined,
    ),
  proxy: async () => (await import('./proxy.ts')).proxy,
  archive: async () => (await import('./archive.ts')).archive,
  'archive-log': async () => (await import('./archive-log.ts')).archiveLog,
  'deploy-repair': async () => (await import('./deploy-repair.ts')).deployRepair,
  deploy: async () => (await import('./deploy-repair.ts')).deploy,
  repair: async () => (await import('./deploy-repair.ts')).repair,
  profile: async () => (await import('./deploy-repair.ts')).profile,
  'log-rate': async () => (await import('./log-rate.ts')).logRate,
  offers: async () => (await import('./offers.ts')).offers,
  stall: async () => (await import('./stall.ts')).stallOf(sized(6144).sizeMib),
  undo: async () => (await import('./undo.ts')).undoOf(sizesMib),
  tls: async () => (await import('./tls.ts')).tls,
  watchers: async () => (await import('./watchers.ts')).watchers,
};

/** A larger store would exceed the default quota. */
const SIZE_MIB_MAX = 1800;
/** Writes a second at which one core for the members and their clients is still half idle. */
const HALF_IDLE_RATE = 50;
const DAY_PARTS = ['separate-hosts', 'test-restore', 'jobs'];
/** A recovery gets the settings for 8 GiB if it needs them. */
const RECOVERY_MIB_MAX = 6144;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    repeats: { type: 'string', default: '7' },
    sizes: { type: 'string', default: '0,100,1024' },
    links: { type: 'string', default: '0' },
    size: { type: 'string' },
    hours: { type: 'string', default: '720' },
    mem: { type: 'string' },
    rate: { type: 'string' },
    against: { type: 'string' },
    profiles: { type: 'string' },
    skip: { type: 'string' },
  },
});
const loaders = positionals.flatMap((name) => BENCHMARKS[name] ?? []);
const areNamesKnown = loaders.length > 0 && loaders.length === positionals.length;
const repeats = Number(values.repeats);
const sizesMib = values.sizes.split(',').map(Number);
const isRecovery = positionals.every((name) => name.startsWith('recovery'));
const sizeMibMax = isRecovery ? RECOVERY_MIB_MAX : SIZE_MIB_MAX;
const areSizesValid = sizesMib.every((size) => Number.isInteger(size) && size >= 0 && size <= sizeMibMax);
const links = values.links.split(',').map(Number);
const hasLimitedLink = links.some((megabits) => megabits > 0);
const areLinksValid = /^\d+(,\d+)*$/.test(values.links) && (isRecovery || !hasLimitedLink);
const sized = (sizeMib: number, rate = 200): SizeOptions => ({
  sizeMib: Number(values.size ?? sizeMib),
  writesPerSecond: Number(values.rate ?? rate),
});
const areCountsValid = [
  values.repeats,
  values.hours,
  values.size ?? '1',
  values.mem ?? '1',
  values.rate ?? '1',
].every((text) => /^[1-9]\d*$/.test(text));
const skipped = values.skip?.split(',') ?? [];
const arePartsKnown = skipped.every((part) => DAY_PARTS.includes(part) || part === 'learners');
const recovery = { sizesMib, links, isAged: false, skipsLearners: skipped.includes('learners') };
const canCompare =
  (values.against ?? values.profiles) === undefined || positionals.every((name) => name in COMPARING);
if (!areNamesKnown || !areSizesValid || !areLinksValid || !areCountsValid || !arePartsKnown || !canCompare) {
  process.stderr.write(
    `usage: npm run bench -- NAME… [--json] [--repeats N] [--sizes MIB,…] [--size MIB] [--rate N] [--mem MIB]\n` +
      '         [--links MBIT,…] [--against CHECKOUT] [--profiles DIRECTORY] [--skip PART,…] [--hours N]\n' +
      `NAME is one of ${Object.keys(BENCHMARKS).join(', ')}; N is at least 1.\n` +
      `--sizes lists the store sizes for recovery, move-in and undo, each from 0 to ${SIZE_MIB_MAX} MiB, or to ${RECOVERY_MIB_MAX} for recovery.\n` +
      '--links lists the limits of each host’s link for recovery. 0 stands for one machine.\n' +
      '--size and --rate are the store size and the writes a second for archiving, day, bad-day, follow, history, limits and largest.\n' +
      '--size is also the largest store for stall, and the store for follow-large.\n' +
      '--hours is the length of the log for history-long.\n' +
      '--mem is the memory of each member for limits.\n' +
      '--against also measures the build in another checkout, and --profiles keeps CPU profiles.\n' +
      `  Both are for ${Object.keys(COMPARING).join(', ')}.\n` +
      `--skip leaves out parts of day: ${DAY_PARTS.join(', ')}; or of recovery: learners.\n`,
  );
  process.exit(2);
}
const note = (line: string): void => void process.stderr.write(`${line}\n`);
const results: BenchResult[] = [];
try {
  if (hasLimitedLink) enterOwnNetwork();
  leaveNothingBehind();
  note(describeMachine());
  const builds = findBuilds(values, note);
  if (positionals.some((name) => name in COMPARING)) note(`etcd ${benchBinary().version.text}`);
  if (
    positionals.some((name) =>
      /^(archiv|follow|history$|recovery|move-in|undo|day|bad-day|limits|largest)/.test(name),
    )
  )
    await (await import('./kubernetes-writes.ts')).recordKubernetes(note);
  for (const load of loaders) {
    const benchmark = await load(builds);
    const rows = await benchmark(repeats, note);
    results.push(...rows);
    if (!values.json && rows.length > 0) print(rows, false);
  }
} catch (error) {
  console.error(error instanceof MissingRequirement ? error.message : error);
  process.exitCode = 1;
}
if (values.json && results.length > 0) print(results, true);
// After a failure, a load or a wait may still be running.
process.stdout.write('', () => process.exit());
