import { ArgumentsError, parseSimArguments, type SimCommand, USAGE } from './arguments.ts';
import { createHunter, type Hunt, saveSeed } from './hunt.ts';
import { MUTANTS } from './mutants.ts';
import { plant, preparePlanting } from './planting.ts';
import { explain, type SeedReport } from './report.ts';
import { FAILURES_KEPT, runSeeds, type Tally } from './run-seeds.ts';
import { STORY_HEADER } from './story.ts';

/*
 * The entry point of `npm run sim` (see USAGE). Exits with 0 if everything passed, 1 if a seed failed or a planted bug
 * was not detected, 2 for invalid arguments, and 130 or 143 when interrupted.
 */

const print = (line: string) => process.stdout.write(`${line}\n`);

const interrupted = new AbortController();
const SIGNALS = { SIGINT: 130, SIGTERM: 143 } as const;
for (const [signal, code] of Object.entries(SIGNALS)) {
  process.once(signal, () => {
    interrupted.abort();
    process.exitCode = code;
  });
}

try {
  const code = await run(parseSimArguments(process.argv.slice(2)));
  process.exitCode ??= code;
} catch (error) {
  if (!(error instanceof ArgumentsError)) throw error;
  process.stderr.write(`${error.message}\n\n${USAGE}\n`);
  process.exitCode = 2;
}

async function run(command: SimCommand): Promise<number> {
  switch (command.kind) {
    case 'one':
      return await runOne(command);
    case 'many':
      return await runMany(command);
    case 'hunt':
      return await huntAll(command);
  }
}

async function runOne(command: SimCommand & { kind: 'one' }): Promise<number> {
  const { seed, scenario, fault, disaster, skippedDraws, storage, mutant, story, trace } = command;
  process.once('SIGINT', () => process.exit(SIGNALS.SIGINT));
  if (mutant !== null) preparePlanting();
  const { runSeed } = await import('./run-seed.ts');
  plant(mutant);
  if (story) print(STORY_HEADER);
  const report = await runSeed(
    { seed, scenario, fault, disaster, skippedDraws, storage, mutant },
    { debug: trace, ...(story ? { onLine: print } : {}) },
  );
  print(report.failure === null ? summary(report) : explain(story ? { ...report, tail: [] } : report));
  return report.failure === null ? 0 : 1;
}

async function runMany(command: SimCommand & { kind: 'many' }): Promise<number> {
  const startedMs = performance.now();
  const tally = await runSeeds({
    ...command,
    signal: interrupted.signal,
    onReport: (report) => {
      print(summary(report));
      if (report.failure !== null) print(`       ${firstLine(report.failure)}`);
    },
  });
  printTally(tally, (performance.now() - startedMs) / 1000);
  return tally.failed === 0 ? 0 : 1;
}

async function huntAll({ names, seeds, jobs, saveSeeds }: SimCommand & { kind: 'hunt' }): Promise<number> {
  const startedMs = performance.now();
  const hunter = createHunter();
  interrupted.signal.addEventListener('abort', hunter.end);
  const left = MUTANTS.filter(({ name }) => names.length === 0 || names.includes(name));
  const total = left.length;
  let seen = 0;
  const work = async (): Promise<void> => {
    for (let mutant = left.shift(); mutant !== undefined; mutant = left.shift()) {
      const hunt = await hunter.hunt(mutant, seeds);
      if (interrupted.signal.aborted) return;
      if (hunt.seen !== null) {
        seen += 1;
        if (saveSeeds) saveSeed(mutant, hunt.seen.seed);
      }
      printHunt(hunt);
    }
  };
  await Promise.all(Array.from({ length: jobs }, work)).finally(hunter.end);
  print(
    `${seen} of ${total} planted bugs were detected in ${seconds((performance.now() - startedMs) / 1000)}`,
  );
  return seen === total ? 0 : 1;
}

function summary(report: SeedReport): string {
  const verdict = report.failure === null ? 'ok    ' : 'FAILED';
  const virtual = `${Math.round(report.virtualMs / 1000)} s`.padStart(7);
  const seed = String(report.seed).padStart(6);
  return `${verdict} seed ${seed} ${report.hash} ${virtual} ${report.steps} steps: ${report.plan.join(', ')}`;
}

function printHunt({ mutant, seen, tried, problem }: Hunt): void {
  print(`${seen === null ? 'MISSED  ' : 'detected'} ${mutant.name}: ${mutant.about}`);
  if (seen === null) print(`         ${problem}`);
  else {
    print(`         seed ${seen.seed}, ${tried} tried: ${firstLine(seen.failure ?? '')}`);
    print(`         ${seen.replay}`);
  }
}

function printTally(tally: Tally, tookS: number): void {
  const { runs, failed, failures } = tally;
  print('');
  print(`calls: ${counts(tally.calls)}`);
  print(`kills: ${counts(tally.kills)}`);
  print(`faults: ${counts(tally.faults)}`);
  for (const { seed, failure, replay } of failures) {
    print(`seed ${seed} failed: ${firstLine(failure ?? '')}\n    ${replay}`);
  }
  if (failed > FAILURES_KEPT) print(`and ${failed - FAILURES_KEPT} more`);
  print(`${runs} seeds in ${seconds(tookS)} (${(runs / tookS).toFixed(1)} per second), ${failed} failed`);
}

/** Formats each name with the number of runs in which it occurred. */
function counts(occurrences: ReadonlyMap<string, number>): string {
  return [...occurrences]
    .toSorted(([left], [right]) => (left < right ? -1 : 1))
    .map(([name, times]) => `${name} (${times})`)
    .join(', ');
}

function firstLine(text: string): string {
  return text.split('\n')[0] ?? '';
}

function seconds(value: number): string {
  return `${value.toFixed(1)} s`;
}
