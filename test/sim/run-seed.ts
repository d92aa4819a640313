import { runFollowers } from './follower/follower-run.ts';
import { type RunSpec, replayOf, type SeedReport } from './report.ts';
import { runScenario } from './scenario.ts';
import type { ScenarioName } from './scenario-names.ts';
import { runSlowStore } from './slow-store/slow-store-run.ts';

const TAIL_LINES = 60;
const OWN_WORLDS: Partial<Record<ScenarioName, typeof runScenario>> = {
  follower: runFollowers,
  'slow-store': runSlowStore,
};

/** Runs a seed in this process. To run it with a planted bug, plant the bug first. */
export async function runSeed(
  spec: RunSpec,
  output: { readonly debug?: boolean; readonly onLine?: (line: string) => void } = {},
): Promise<SeedReport> {
  const { seed, storage, scenario = 'faults', fault, disaster } = spec;
  const run = OWN_WORLDS[scenario] ?? runScenario;
  const outcome = await run({ seed, storage, scenario, fault, disaster, ...output });
  const { hash, plan, failure, virtualMs, steps } = outcome;
  return {
    seed,
    replay: replayOf(spec),
    hash,
    plan,
    failure,
    tail: failure === null ? [] : outcome.story.slice(-TAIL_LINES),
    virtualMs,
    steps,
    calls: [...outcome.calls],
    kills: [...new Set(outcome.crashes)],
    faults: outcome.faults,
  };
}
