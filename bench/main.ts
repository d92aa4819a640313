import { parseArgs } from 'node:util';
import { type Benchmark, type BenchResult, print } from './harness.ts';

/** `npm run bench -- NAME… [--json] [--repeats N] [--sizes MIB,…]` */
const BENCHMARKS: Readonly<Record<string, () => Promise<Benchmark>>> = {
  archive: async () => (await import('./archive.ts')).archive,
  'archive-log': async () => (await import('./archive-log.ts')).archiveLog,
  'deploy-repair': async () => (await import('./deploy-repair.ts')).deployRepair,
  deploy: async () => (await import('./deploy-repair.ts')).deploy,
  repair: async () => (await import('./deploy-repair.ts')).repair,
  profile: async () => (await import('./deploy-repair.ts')).profile,
  offers: async () => (await import('./offers.ts')).offers,
  pause: async () => (await import('./pause.ts')).pause,
  proxy: async () => (await import('./proxy.ts')).proxy,
  recovery: async () => (await import('./recovery.ts')).recoveryOf(sizesMib, false),
  'recovery-aged': async () => (await import('./recovery.ts')).recoveryOf(sizesMib, true),
  undo: async () => (await import('./undo.ts')).undoOf(sizesMib),
  tls: async () => (await import('./tls.ts')).tls,
};

/** A larger store would exceed the default quota. */
const SIZE_MIB_MAX = 1800;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    repeats: { type: 'string', default: '7' },
    sizes: { type: 'string', default: '0,100,1024' },
  },
});
const loaders = positionals.flatMap((name) => BENCHMARKS[name] ?? []);
const areNamesKnown = loaders.length > 0 && loaders.length === positionals.length;
const repeats = Number(values.repeats);
const sizesMib = values.sizes.split(',').map(Number);
const areSizesValid = sizesMib.every((size) => Number.isInteger(size) && size >= 0 && size <= SIZE_MIB_MAX);
if (!areNamesKnown || !areSizesValid || !Number.isInteger(repeats) || repeats < 1) {
  process.stderr.write(
    `usage: npm run bench -- NAME… [--json] [--repeats N] [--sizes MIB,…]\n` +
      `NAME is one of ${Object.keys(BENCHMARKS).join(', ')}; N is at least 1.\n` +
      `--sizes lists the store sizes for recovery and undo, each from 0 to ${SIZE_MIB_MAX} MiB.\n`,
  );
  process.exit(2);
}
const note = (line: string): void => void process.stderr.write(`${line}\n`);
if (positionals.some((name) => /^(archive|recovery|undo)/.test(name)))
  await (await import('./kubernetes-writes.ts')).recordKubernetes(note);
const results: BenchResult[] = [];
for (const load of loaders) {
  const benchmark = await load();
  results.push(...(await benchmark(repeats, note)));
}
if (results.length > 0) print(results, values.json);
