import type { DisasterName, ScenarioName } from './scenario-names.ts';
import type { SimStorage } from './sim-config.ts';
import { STORY_HEADER } from './story.ts';

/** The result of a run as plain data. Reports are small, so that many can be kept in memory. */
export interface SeedReport {
  readonly seed: number;
  /** The command that replays the run and prints its event log. */
  readonly replay: string;
  readonly hash: string;
  readonly plan: readonly string[];
  /** `null` if everything passed. */
  readonly failure: string | null;
  /** The last lines of the event log. Empty if the run passed. */
  readonly tail: readonly string[];
  readonly virtualMs: number;
  readonly steps: number;
  readonly calls: readonly string[];
  readonly kills: readonly string[];
  readonly faults: readonly string[];
}

export interface RunSpec {
  readonly seed: number;
  /** Default: `faults`. */
  readonly scenario?: ScenarioName;
  /** The name of the only fault to inject. */
  readonly fault?: string | undefined;
  /** For `disasters`: the disaster to use in place of the one that the seed picks. */
  readonly disaster?: DisasterName | undefined;
  readonly skippedDraws?: number | undefined;
  readonly storage: SimStorage;
  /** The name of the planted bug. */
  readonly mutant: string | null;
}

export function replayOf(spec: RunSpec): string {
  const { seed, scenario = 'faults', fault, disaster, skippedDraws, storage, mutant } = spec;
  const flags = [
    `--seed ${seed}`,
    ...(scenario === 'faults' ? [] : [`--scenario ${scenario}`]),
    ...(fault === undefined ? [] : [`--fault '${fault}'`]),
    ...(disaster === undefined ? [] : [`--disaster ${disaster}`]),
    ...(skippedDraws === undefined ? [] : [`--skip-draws ${skippedDraws}`]),
    ...(storage === 'persistent' ? [] : [`--storage ${storage}`]),
    ...(mutant === null ? [] : [`--mutant ${mutant}`]),
    '--story',
  ];
  return `npm run sim -- ${flags.join(' ')}`;
}

/** The report of a run whose process had to be killed. */
export function reportOfEnd(spec: RunSpec, failure: string): SeedReport {
  const nothing = { hash: '', plan: [], tail: [], virtualMs: 0, steps: 0, calls: [], kills: [], faults: [] };
  return { seed: spec.seed, replay: replayOf(spec), failure, ...nothing };
}

/** Describes a failure: what happened in the run, how it ended, and how to repeat it. */
export function explain({ seed, failure, plan, tail, replay }: SeedReport): string {
  return [
    `seed ${seed} failed: ${failure}`,
    ...plan.map((what) => `    ${what}`),
    ...(tail.length === 0 ? [] : [STORY_HEADER, ...tail]),
    `replay: ${replay}`,
  ].join('\n');
}
