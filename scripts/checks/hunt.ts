import { randomInt } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { countOf } from '../../src/base/quantities.ts';
import type { HuntRequest } from './request.ts';
import { logFileOf, runStage, type Surroundings } from './run-stage.ts';
import { resultsFolder } from './saved-results.ts';
import type { Stage } from './stages.ts';

/** More would only show the same fault again. */
const FINDS_MAX = 10;
/** The simulation names the seed of a round that failed. */
const ONE_SIMULATION = /npm run sim -- --seed .*/;

/**
 * Runs rounds with fresh seeds until the time is over. This is the only place that draws a seed for a test.
 * @returns the number of rounds that failed
 */
export async function hunt(
  { minutes, targets }: Pick<HuntRequest, 'minutes' | 'targets'>,
  roundOf: (target: string, seed: number) => Stage,
  surroundings: Surroundings,
): Promise<number> {
  const { print, directory } = surroundings;
  const endMs = performance.now() + minutes * 60_000;
  const shares = targets.map((target) => ({ target, rounds: 0, seconds: 0 }));
  const finds: string[] = [];
  while (performance.now() < endMs && finds.length < FINDS_MAX) {
    const share = shares.reduce((least, other) => (other.seconds < least.seconds ? other : least));
    const round = roundOf(share.target, randomInt(2 ** 31));
    print(`${replayOf(round)}\n`);
    const { failed, skipped, seconds } = await runStage(round, { ...surroundings, print: () => undefined });
    share.rounds += 1;
    share.seconds += seconds;
    for (const line of skipped) print(`  skipped: ${line}\n`);
    rmSync(resultsFolder(round, directory), { recursive: true, force: true });
    const logFile = logFileOf(round, directory);
    if (failed.length === 0) {
      rmSync(logFile);
      continue;
    }
    const log = readFileSync(logFile, 'utf8');
    print(log);
    const replay = ONE_SIMULATION.exec(log)?.[0] ?? replayOf(round);
    finds.push(`FOUND: ${failed.join('; ')}\n  log: ${logFile}\n  replay: ${replay}\n`);
  }
  print('\n');
  for (const { target, rounds, seconds } of shares)
    print(`${target.padEnd(14)} ${countOf(rounds, 'round')} in ${seconds.toFixed(0)} s\n`);
  print(`\n${finds.join('')}${countOf(finds.length, 'find')}\n`);
  return finds.length;
}

function replayOf({ environment = {}, command, files = [] }: Stage): string {
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`);
  return [...variables, ...command, ...files].join(' ');
}
