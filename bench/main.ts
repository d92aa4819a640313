import { parseArgs } from 'node:util';
import { type Benchmark, type BenchResult, print } from './harness.ts';
import type { SizeOptions } from './size/load.ts';

/** `npm run bench -- NAME… [--json] [--repeats N] [--sizes MIB,…] [--size MIB] [--rate N] [--mem MIB]` */
const BENCHMARKS: Readonly<Record<string, () => Promise<Benchmark>>> = {
  archive: async () => (await import('./archive.ts')).archive,
  'archive-log': async () => (await import('./archive-log.ts')).archiveLog,
  day: async () => (await import('./size/day.ts')).dayOf(sized(384, HALF_IDLE_RATE)),
  'bad-day': async () => (await import('./size/day.ts')).badDayOf(sized(384, HALF_IDLE_RATE)),
  limits: async () =>
    (await import('./size/benchmarks.ts')).limitsOf(sized(SIZE_MIB_MAX), Number(values.mem) || undefined),
  largest: async () => (await import('./size/benchmarks.ts')).largestOf(sized(6144)),
  'deploy-repair': async () => (await import('./deploy-repair.ts')).deployRepair,
  deploy: async () => (await import('./deploy-repair.ts')).deploy,
  repair: async () => (await import('./deploy-repair.ts')).repair,
  profile: async () => (await import('./deploy-repair.ts')).profile,
  'log-rate': async () => (await import('./log-rate.ts')).logRate,
  'move-in': async () => (await import('./move-in.ts')).moveInOf(sizesMib),
  offers: async () => (await import('./offers.ts')).offers,
  pause: async () => (await import('./pause.ts')).pause,
  proxy: async () => (await import('./proxy.ts')).proxy,
  recovery: async () => (await import('./recovery.ts')).recoveryOf(sizesMib, false),
  'recovery-aged': async () => (await import('./recovery.ts')).recoveryOf(sizesMib, true),
  stall: async () => (await import('./stall.ts')).stallOf(sized(6144).sizeMib),
  undo: async () => (await import('./undo.ts')).undoOf(sizesMib),
  tls: async () => (await import('./tls.ts')).tls,
  watchers: async () => (await import('./watchers.ts')).watchers,
};

/** A larger store would exceed the default quota. */
const SIZE_MIB_MAX = 1800;
/** Writes a second at which one core for the members and their clients is still half idle. */
const HALF_IDLE_RATE = 50;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    repeats: { type: 'string', default: '7' },
    sizes: { type: 'string', default: '0,100,1024' },
    size: { type: 'string' },
    mem: { type: 'string' },
    rate: { type: 'string' },
  },
});
const loaders = positionals.flatMap((name) => BENCHMARKS[name] ?? []);
const areNamesKnown = loaders.length > 0 && loaders.length === positionals.length;
const repeats = Number(values.repeats);
const sizesMib = values.sizes.split(',').map(Number);
const areSizesValid = sizesMib.every((size) => Number.isInteger(size) && size >= 0 && size <= SIZE_MIB_MAX);
const sized = (sizeMib: number, rate = 200): SizeOptions => ({
  sizeMib: Number(values.size ?? sizeMib),
  writesPerSecond: Number(values.rate ?? rate),
});
const areCountsValid = [values.repeats, values.size ?? '1', values.mem ?? '1', values.rate ?? '1'].every(
  (text) => /^[1-9]\d*$/.test(text),
);
if (!areNamesKnown || !areSizesValid || !areCountsValid) {
  process.stderr.write(
    `usage: npm run bench -- NAME… [--json] [--repeats N] [--sizes MIB,…] [--size MIB] [--rate N] [--mem MIB]\n` +
      `NAME is one of ${Object.keys(BENCHMARKS).join(', ')}; N is at least 1.\n` +
      `--sizes lists the store sizes for recovery, move-in and undo, each from 0 to ${SIZE_MIB_MAX} MiB.\n` +
      '--size and --rate are the store size and the writes a second for day, bad-day, limits and largest.\n' +
      '--size is also the largest store for stall.\n' +
      '--mem is the memory of each member for limits.\n',
  );
  process.exit(2);
}
const note = (line: string): void => void process.stderr.write(`${line}\n`);
if (positionals.some((name) => /^(archive|recovery|move-in|undo|day|bad-day|limits|largest)/.test(name)))
  await (await import('./kubernetes-writes.ts')).recordKubernetes(note);
const results: BenchResult[] = [];
for (const load of loaders) {
  const benchmark = await load();
  results.push(...(await benchmark(repeats, note)));
}
if (results.length > 0) print(results, values.json);
