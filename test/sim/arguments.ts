import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { MUTANTS } from './mutants.ts';
import { DISASTER_NAMES, type DisasterName, SCENARIO_NAMES, type ScenarioName } from './scenario-names.ts';
import type { SimStorage } from './sim-config.ts';

/** The command line of `npm run sim`, parsed. */
export type SimCommand =
  | {
      readonly kind: 'one';
      readonly seed: number;
      readonly scenario: ScenarioName;
      readonly fault: string | undefined;
      readonly disaster: DisasterName | undefined;
      readonly skippedDraws: number | undefined;
      readonly storage: SimStorage;
      readonly mutant: string | null;
      /** Prints the story (the simulation's event log) during the run. */
      readonly story: boolean;
      /** Prints all logs as well. */
      readonly trace: boolean;
    }
  | {
      readonly kind: 'many';
      readonly scenario: ScenarioName;
      readonly from: number;
      readonly seeds: number;
      readonly storage: SimStorage;
      readonly jobs: number;
      readonly untilFailure: boolean;
    }
  | {
      readonly kind: 'hunt';
      readonly names: readonly string[];
      readonly seeds: number;
      readonly jobs: number;
      /** Writes the seeds that detect the bugs to `mutant-seeds.json`. */
      readonly saveSeeds: boolean;
    };

export const USAGE = `npm run sim -- [--seeds N] [--from M] [--until-failure]    run many seeds (200)
npm run sim -- --seed N [--story] [--trace]               run one seed, and print what happens
npm run sim -- --mutants [--mutant NAME]... [--seeds N]   plant bugs: each must be detected within N seeds (500)
    --scenario NAME                      faults (default), disasters, or one fixed scenario such as forked-log
    --storage persistent|sandbox|mount   where members keep their data (persistent)
    --mutant NAME                        with --seed: plant this bug in the run
    --fault NAME                         with --seed: inject only this fault
    --disaster NAME                      with --seed and --scenario disasters: use this disaster
    --skip-draws N                       with --seed: give the network other delays once the cluster has formed
    --save-seeds                         with --mutants: save the seeds that detect them
    --jobs N                             number of processes (one per core)`;

/** A usage error that reports the invalid value and the accepted values. Printed without a stack trace. */
export class ArgumentsError extends Error {
  override readonly name = 'ArgumentsError';
}

const STORAGES: readonly SimStorage[] = ['persistent', 'sandbox', 'mount'];
const SEED_MAX = 2 ** 32 - 1;
const SEEDS_MAX = 10_000_000;
const HUNTED_SEEDS_MAX = 500;
const JOBS_MAX = 64;

/** Throws an {@link ArgumentsError} if the arguments are invalid. */
export function parseSimArguments(args: readonly string[]): SimCommand {
  const given = parsed(args);
  const jobs = parseInteger('--jobs', given.jobs, 1, JOBS_MAX) ?? Math.min(availableParallelism(), JOBS_MAX);
  const storage = storageOf(given.storage);
  const scenario = scenarioOf(given.scenario, storage);
  const names = (given.mutant ?? []).map(mutantOf);
  const seed = parseInteger('--seed', given.seed, 0, SEED_MAX);
  if (seed !== null) {
    assertAbsent(given, 'cannot be combined with --seed', [
      'seeds',
      'from',
      'mutants',
      'until-failure',
      'save-seeds',
    ]);
    if (names.length > 1) throw new ArgumentsError('--seed takes only one --mutant');
    const { story = false, trace = false, fault } = given;
    return {
      kind: 'one',
      seed,
      scenario,
      fault,
      disaster: disasterOf(given.disaster, scenario),
      skippedDraws: parseInteger('--skip-draws', given['skip-draws'], 1, SEED_MAX) ?? undefined,
      storage,
      mutant: names[0] ?? null,
      story: story || trace,
      trace,
    };
  }
  assertAbsent(given, 'requires --seed', ['story', 'trace', 'fault', 'disaster', 'skip-draws']);
  if (given.mutants === true || names.length > 0) {
    assertAbsent(given, 'cannot be combined with --mutants', [
      'from',
      'scenario',
      'storage',
      'until-failure',
    ]);
    const seeds = parseInteger('--seeds', given.seeds, 1, HUNTED_SEEDS_MAX) ?? HUNTED_SEEDS_MAX;
    return { kind: 'hunt', names, seeds, jobs, saveSeeds: given['save-seeds'] ?? false };
  }
  assertAbsent(given, 'requires --mutants', ['save-seeds']);
  const seeds = parseInteger('--seeds', given.seeds, 1, SEEDS_MAX) ?? 200;
  const from = parseInteger('--from', given.from, 0, SEED_MAX - seeds + 1) ?? 1;
  return {
    kind: 'many',
    scenario,
    from,
    seeds,
    storage,
    jobs,
    untilFailure: given['until-failure'] ?? false,
  };
}

type Given = ReturnType<typeof parsed>;

function parsed(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        seed: { type: 'string' },
        seeds: { type: 'string' },
        from: { type: 'string' },
        story: { type: 'boolean' },
        trace: { type: 'boolean' },
        scenario: { type: 'string' },
        fault: { type: 'string' },
        disaster: { type: 'string' },
        'skip-draws': { type: 'string' },
        storage: { type: 'string' },
        'until-failure': { type: 'boolean' },
        mutants: { type: 'boolean' },
        mutant: { type: 'string', multiple: true },
        'save-seeds': { type: 'boolean' },
        jobs: { type: 'string' },
      },
    }).values;
  } catch (error) {
    throw new ArgumentsError(error instanceof Error ? error.message : String(error));
  }
}

function assertAbsent(given: Given, problem: string, options: readonly (keyof Given)[]): void {
  for (const option of options) {
    if (given[option] !== undefined) throw new ArgumentsError(`--${option} ${problem}`);
  }
}

function parseInteger(option: string, text: string | undefined, low: number, high: number): number | null {
  if (text === undefined) return null;
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= low && value <= high) return value;
  throw new ArgumentsError(`${option} takes an integer from ${low} to ${high}, not '${text}'`);
}

function storageOf(text: string | undefined): SimStorage {
  const storage = STORAGES.find((known) => known === (text ?? 'persistent'));
  if (storage !== undefined) return storage;
  throw new ArgumentsError(`--storage takes persistent, sandbox or mount, not '${text}'`);
}

function scenarioOf(text: string | undefined, storage: SimStorage): ScenarioName {
  const scenario = SCENARIO_NAMES.find((known) => known === (text ?? 'faults'));
  if (scenario === undefined)
    throw new ArgumentsError(`--scenario takes ${SCENARIO_NAMES.join(', ')}, not '${text}'`);
  if (scenario === 'faults' || storage !== 'sandbox') return scenario;
  throw new ArgumentsError(`--scenario ${scenario} needs volumes; use --storage persistent or mount`);
}

function disasterOf(text: string | undefined, scenario: ScenarioName): DisasterName | undefined {
  if (text === undefined) return undefined;
  if (scenario !== 'disasters') throw new ArgumentsError('--disaster requires --scenario disasters');
  const disaster = DISASTER_NAMES.find((known) => known === text);
  if (disaster !== undefined) return disaster;
  throw new ArgumentsError(`--disaster takes ${DISASTER_NAMES.join(', ')}, not '${text}'`);
}

function mutantOf(name: string): string {
  if (MUTANTS.some((mutant) => mutant.name === name)) return name;
  throw new ArgumentsError(
    `--mutant takes ${MUTANTS.map((mutant) => mutant.name).join(', ')}, not '${name}'`,
  );
}
