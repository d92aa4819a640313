import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { replaceFile } from '../../src/member/durable-file.ts';
import type { CheckRequest } from './request.ts';
import { judgeSkips, type Result, resultSchema } from './results.ts';
import { runStage, type Surroundings } from './run-stage.ts';
import { BUILD, type Stage } from './stages.ts';

/**
 * Runs one stage at a time, so that each knows how many cores it has. A failure stops nothing, unless it is the build's.
 * The results are saved after each stage, so that a run that failed or was killed can be resumed.
 */
export async function runStages(
  stages: readonly Stage[],
  { resume, expectedSkips }: Pick<CheckRequest, 'resume' | 'expectedSkips'>,
  surroundings: Surroundings,
): Promise<readonly Result[]> {
  const file = progressFileOf(stages, surroundings.directory);
  const saved = resume ? readProgress(file, surroundings.print) : new Map<string, Result>();
  const save = (): Promise<void> => replaceFile(file, JSON.stringify([...saved.values()]));
  mkdirSync(surroundings.directory, { recursive: true });
  await save();
  const results: Result[] = [];
  for (const stage of stages) {
    const earlier = saved.get(stage.name);
    // The build and the static checks count no tests, so they always see the files as they are now.
    if (
      earlier !== undefined &&
      earlier.passed > 0 &&
      judgeSkips(earlier, expectedSkips).failed.length === 0
    ) {
      results.push({ ...earlier, isEarlier: true });
      continue;
    }
    const result = await runStage(stage, surroundings);
    results.push(judgeSkips(result, expectedSkips));
    saved.set(stage.name, result);
    await save();
    if (stage.name === BUILD.name && result.failed.length > 0) break;
  }
  return results;
}

/** A result does not hold for other values of these. */
const INPUTS = [
  'SEED',
  'FUZZ_SCALE',
  'TEST_ETCD',
  'ETCD_BINARIES',
  'MESOS_DIR',
  'UNIVERSE_DIR',
  'MISSING_TOOLS',
];

/** Each choice of stages has its own file, so that trying the failed stage alone forgets nothing. */
function progressFileOf(stages: readonly Stage[], directory: string): string {
  const choice = JSON.stringify([
    stages.map(({ command, environment }) => [command, environment]),
    INPUTS.map((name) => process.env[name]),
  ]);
  return path.join(
    directory,
    `progress-${createHash('sha256').update(choice).digest('hex').slice(0, 12)}.json`,
  );
}

function readProgress(file: string, print: Surroundings['print']): Map<string, Result> {
  try {
    const results = resultSchema.array().parse(JSON.parse(readFileSync(file, 'utf8')));
    return new Map(results.map((result) => [result.name, result]));
  } catch {
    print('No earlier run with these stages and inputs has left readable results, so all of them run.\n');
    return new Map();
  }
}
