import { readFileSync } from 'node:fs';
import { countOf } from '../../src/base/quantities.ts';
import type { Suite } from '../../test/suites.ts';
import { runJobs } from './job-pool.ts';
import type { CheckRequest } from './request.ts';
import { addResults, describeResult, judgeSkips, NOTHING, type Result } from './results.ts';
import { logFileOf, runStage, type Surroundings } from './run-stage.ts';
import { forgetResults, readResult, resultsFolder } from './saved-results.ts';
import { BUILD, type Stage } from './stages.ts';

type Resuming = Pick<CheckRequest, 'resume' | 'expectedSkips'>;

/**
 * Runs what is left of each stage. A stage has the machine to itself, unless its files are jobs of their own. A failure
 * stops nothing, unless it is the build's.
 * @returns one result for each stage
 */
export async function runStages(
  stages: readonly Stage[],
  request: Resuming & Pick<CheckRequest, 'minutes' | 'jobs'>,
  surroundings: Surroundings,
): Promise<readonly Result[]> {
  const { directory } = surroundings;
  const endMs = performance.now() + request.minutes * 60_000;
  const plans = stages.map((stage) => planStage(stage, request, directory));
  // If this run is killed, the next must not resume from a result that is older than this run.
  for (const { stage, files } of plans) forgetResults(resultsFolder(stage, directory), files);

  let hasProgram = true;
  const jobs = plans.flatMap(({ stage, files, results }) =>
    splitStage(stage, files).map(({ part, exclusive }) => ({
      exclusive,
      results,
      async run(): Promise<void> {
        const result =
          exclusive === 'machine' ? runStage(part, surroundings) : runQuietly(part, surroundings);
        const judged = judgeSkips(await result, request.expectedSkips);
        results.push(judged);
        if (stage.name === BUILD.name && judged.failed.length > 0) hasProgram = false;
      },
    })),
  );

  const left = await runJobs(jobs, request.jobs, () => hasProgram && performance.now() < endMs);
  for (const { results } of left) results.push({ ...NOTHING, name: 'not begun', left: 1 });
  return plans.map(({ stage, results }) => addResults(stage.name, results));
}

/** Says what {@link runStages} would run. */
export function listStages(stages: readonly Stage[], request: Resuming, directory: string): string {
  const lines = stages.map((stage) => {
    const { files, results } = planStage(stage, request, directory);
    const { name, obstacle } = stage;
    if (stage.files === undefined) return name;
    if (obstacle !== undefined) return `${name.padEnd(26)}skipped: ${obstacle}`;

    const earlier = results.length > 0 ? `, without ${results.length} that passed earlier` : '';
    return `${name.padEnd(26)}${countOf(files.length, 'file')}${earlier}`;
  });
  return `\n${lines.join('\n')}\n`;
}

interface Plan {
  readonly stage: Stage;
  /** The test files that have to run. */
  readonly files: readonly string[];
  /** Begins with the results of the other files. */
  readonly results: Result[];
}

function planStage(stage: Stage, { resume, expectedSkips }: Resuming, directory: string): Plan {
  const folder = resultsFolder(stage, directory);
  const files: string[] = [];
  const results: Result[] = [];

  for (const file of stage.files ?? []) {
    const earlier = resume ? readResult(folder, file) : null;
    const hasPassed = earlier !== null && earlier.passed > 0;
    if (hasPassed && judgeSkips(earlier, expectedSkips).failed.length === 0)
      results.push({ ...earlier, resumed: 1 });
    else files.push(file);
  }
  return { stage, files, results };
}

interface Part {
  readonly part: Stage;
  readonly exclusive: Suite['exclusive'];
}

function splitStage(stage: Stage, files: readonly string[]): readonly Part[] {
  // The build and the static checks have no files, so they always see the sources as they are now.
  if (stage.files === undefined) return [{ part: stage, exclusive: 'machine' }];
  if (stage.obstacle !== undefined) return [{ part: stage, exclusive: undefined }];
  if (files.length === 0) return [];

  const { exclusive } = stage;
  if (exclusive === undefined) return [{ part: { ...stage, files }, exclusive: 'machine' }];
  return files.map((file) => {
    const shortName = file.replace(`test/${stage.name}/`, '').replace(/^test\/|\.test\.ts$/g, '');
    return {
      part: { ...stage, name: `${stage.name} ${shortName}`, files: [file] },
      exclusive: exclusive(file),
    };
  });
}

/** The output of jobs that run at once would be mixed, so a job's log is shown only if it has failed. */
async function runQuietly(job: Stage, surroundings: Surroundings): Promise<Result> {
  const { print, directory } = surroundings;
  print(`-- ${job.name} begins\n`);
  const result = await runStage(job, { ...surroundings, print: () => undefined });

  if (result.failed.length > 0) print(readFileSync(logFileOf(job, directory), 'utf8'));
  print(`-- ${job.name}: ${describeResult(result)} (${result.seconds.toFixed(0)} s)\n`);
  return result;
}
