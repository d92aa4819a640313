import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Mutant } from './mutant.ts';
import { MUTANTS } from './mutants.ts';
import type { RunSpec, SeedReport } from './report.ts';
import { createRunnerPool, HANGS, type SeedRunner, SeedRunnerError } from './seed-runner.ts';

/** The result of searching for a seed that exposes a planted bug. */
export interface Hunt {
  readonly mutant: Mutant;
  /** The run that detected the bug, or `null` if no run did. */
  readonly seen: SeedReport | null;
  /** The number of seeds that were tried. */
  readonly tried: number;
  /** The reason why the bug was not detected, or `null` if it was detected. */
  readonly problem: string | null;
}

/** A bug must be detected within this number of seeds. */
const DETECTION_SEEDS_MAX = 500;

/** These errors mean that the planted bug no longer matches the source code, so they do not count as a detection. */
const IS_BROKEN = /^(Type|Reference)Error:/;

/** The file that lists the seed to try first for each bug. Written by `--save-seeds`. */
const SEEDS_FILE = path.join(import.meta.dirname, 'mutant-seeds.json');

export interface Hunter {
  /**
   * Searches for a seed that fails with the bug planted and passes without it. Tries the saved seed first.
   * @param seedsMax the maximum number of seeds to try. Default: {@link DETECTION_SEEDS_MAX}.
   */
  hunt(mutant: Mutant, seedsMax?: number): Promise<Hunt>;
  /** Kills all runs. Any search in progress reports its bug as missed. */
  end(): void;
}

export function createHunter(): Hunter {
  const runner = createRunnerPool();
  /** Control runs without a planted bug, cached by seed because one seed may expose several bugs. */
  const controls = new Map<string, Promise<SeedReport>>();

  const hunt = async (mutant: Mutant, seedsMax = DETECTION_SEEDS_MAX): Promise<Hunt> => {
    let tried = 0;
    let unclear = '';
    for (const seed of seedsFor(mutant, seedsMax)) {
      tried += 1;
      const spec: RunSpec = { ...chosenRunOf(mutant), seed, mutant: mutant.name };
      const report = await reportOrProblem(runner, spec);
      if (typeof report === 'string') return missed(mutant, tried, report);
      if (report.failure === null) continue;
      if (report.failure.includes(HANGS) || IS_BROKEN.test(report.failure))
        return missed(mutant, tried, `seed ${seed}: ${report.failure}`);
      const key = `${spec.scenario} ${spec.fault} ${spec.disaster} ${seed}`;
      const control = controls.get(key) ?? runner.run({ ...spec, mutant: null });
      controls.set(key, control);
      const { failure } = await control;
      if (failure === null) return { mutant, tried, seen: report, problem: null };
      unclear = `; seed ${seed} also fails without the bug: ${failure}`;
    }
    return missed(mutant, tried, `not detected in ${tried} seeds${unclear}`);
  };

  return { hunt, end: runner.end };
}

/** Returns the report, or an error message if the process exited without sending a report. */
async function reportOrProblem(runner: SeedRunner, spec: RunSpec): Promise<SeedReport | string> {
  try {
    return await runner.run(spec);
  } catch (error) {
    if (error instanceof SeedRunnerError) return error.message;
    throw error;
  }
}

/** The run that detects this bug, without the bug. */
export function chosenRunOf({ name, scenario = 'faults', fault, disaster }: Mutant): RunSpec {
  return { seed: savedSeeds()[name] ?? 1, scenario, fault, disaster, storage: 'persistent', mutant: null };
}

/** A seed that another bug has chosen adds no run to the first tier, so those come right after the bug's own. */
function seedsFor(mutant: Mutant, seedsMax: number): readonly number[] {
  const alike = MUTANTS.filter(
    ({ scenario, fault }) => scenario === mutant.scenario && fault === mutant.fault,
  );
  const chosen = [mutant, ...alike].map((one) => chosenRunOf(one).seed);
  const others = Array.from({ length: seedsMax }, (_, index) => index + 1);
  return [...new Set([...chosen, ...others])].slice(0, seedsMax);
}

export function savedSeeds(): Readonly<Record<string, number>> {
  return JSON.parse(readFileSync(SEEDS_FILE, 'utf8'));
}

export function saveSeed(mutant: Mutant, seed: number): void {
  const seeds = { ...savedSeeds(), [mutant.name]: seed };
  const sorted = MUTANTS.flatMap(({ name }) => (name in seeds ? [[name, seeds[name]]] : []));
  writeFileSync(SEEDS_FILE, `${JSON.stringify(Object.fromEntries(sorted), null, 2)}\n`);
}

function missed(mutant: Mutant, tried: number, problem: string): Hunt {
  return { mutant, seen: null, tried, problem };
}
