import { expect } from 'vitest';
import { type RunSpec, replayOf } from './report.ts';
import { type Outcome, runScenario } from './scenario.ts';

/**
 * Expects that a run passes, and that it still gets into the situation for which its seed was chosen. Any change to the
 * scheduler or the simulation can lead a seed elsewhere, and it would then pass without testing anything.
 * @param situation patterns that the story must match one after the other. Its columns are separated by one space.
 */
export async function expectSituation(
  run: Pick<RunSpec, 'seed' | 'scenario' | 'disaster' | 'skippedDraws'>,
  situation: readonly RegExp[],
): Promise<Outcome> {
  const spec: RunSpec = { ...run, storage: 'persistent', mutant: null };
  const outcome = await runScenario(spec);
  const replay = `replay: ${replayOf(spec)}`;
  expect(outcome.failure, replay).toBeNull();
  let rest = outcome.story.join('\n').replaceAll(/ +/g, ' ');
  let previous = 'its start';
  for (const pattern of situation) {
    const match = pattern.exec(rest);
    if (match === null) {
      const lines = [
        `seed ${run.seed} passes, but its story lacks ${pattern} after ${previous}`,
        replay,
        'If the situation still occurs in other words or on other members, adapt the pattern.',
        'Otherwise find a seed or a --skip-draws that reaches it, or script it as in test/sim/repairs.test.ts.',
      ];
      throw new Error(lines.join('\n'));
    }
    rest = rest.slice(match.index + match[0].length);
    previous = String(pattern);
  }
  return outcome;
}
