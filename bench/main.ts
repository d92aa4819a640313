import { parseArgs } from 'node:util';
import { type Benchmark, type BenchResult, print, REPEATS_MIN } from './harness.ts';

/** `npm run bench -- NAME… [--json] [--repeats N]` */
const BENCHMARKS: Readonly<Record<string, () => Promise<Benchmark>>> = {
  archive: async () => (await import('./archive.ts')).archive,
  'deploy-repair': async () => (await import('./deploy-repair.ts')).deployRepair,
  deploy: async () => (await import('./deploy-repair.ts')).deploy,
  repair: async () => (await import('./deploy-repair.ts')).repair,
  profile: async () => (await import('./deploy-repair.ts')).profile,
  offers: async () => (await import('./offers.ts')).offers,
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    repeats: { type: 'string', default: `${REPEATS_MIN}` },
  },
});
const loaders = positionals.flatMap((name) => BENCHMARKS[name] ?? []);
const areNamesKnown = loaders.length > 0 && loaders.length === positionals.length;
const repeats = Number(values.repeats);
if (!areNamesKnown || !Number.isInteger(repeats) || repeats < REPEATS_MIN) {
  process.stderr.write(
    `usage: npm run bench -- NAME… [--json] [--repeats N]\n` +
      `NAME is one of ${Object.keys(BENCHMARKS).join(', ')}; N is at least ${REPEATS_MIN}.\n`,
  );
  process.exit(2);
}
const results: BenchResult[] = [];
for (const load of loaders) {
  const benchmark = await load();
  results.push(...(await benchmark(repeats, (line) => process.stderr.write(`${line}\n`))));
}
if (results.length > 0) print(results, values.json);
