import path from 'node:path';
import { countOf } from '../src/base/quantities.ts';
import { CORES } from '../test/suites.ts';
import { hunt } from './checks/hunt.ts';
import { roundOf } from './checks/hunt-rounds.ts';
import { type CheckRequest, type HuntRequest, requestOrExit, USAGE } from './checks/request.ts';
import { addResults, summaryOf } from './checks/results.ts';
import { ROOT, type Surroundings } from './checks/run-stage.ts';
import { listStages, runStages } from './checks/run-stages.ts';
import { BUILD, stagesOf } from './checks/stages.ts';

/* scripts/check starts this once the tools are installed, and names those that are not in MISSING_TOOLS. */

const exiting = new AbortController();
process.once('exit', () => exiting.abort());
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(130));

const print = (text: string): void => void process.stdout.write(text);
const surroundings: Surroundings = {
  directory: path.join(ROOT, '.cache/check'),
  print,
  signal: exiting.signal,
};

const asked = await requestOrExit(process.argv.slice(2));
if (asked.kind === 'help') print(USAGE);
else process.exitCode = asked.kind === 'hunt' ? await runHunt(asked) : await runCheck(asked);

async function runCheck(request: CheckRequest): Promise<number> {
  const { staticChecks, suites, all, changed, matrix, since, covering, expectedSkips } = request;
  const missing = process.env['MISSING_TOOLS'];
  if (missing && expectedSkips !== null) {
    print(`FAILED: could not install ${missing}\n`);
    return 1;
  }

  if (since !== null && suites.length === 0) {
    print(`None of these long suites covers a file that has changed since ${since}.\n`);
    return 0;
  }
  for (const { name } of suites) {
    const changes = covering?.get(name)?.changes;
    if (changes !== undefined) print(`${name.padEnd(26)}covers ${abridge(changes)}\n`);
  }

  const options = { cores: CORES, all, changed, versions: matrix ? await etcdVersions() : [] };
  const tests = suites.flatMap((suite) => stagesOf(suite, options, covering?.get(suite.name)?.tests));
  const stages = [BUILD, ...staticChecks, ...tests];
  if (request.list) {
    print(listStages(stages, request, surroundings.directory));
    return 0;
  }

  const startedMs = performance.now();
  const results = await runStages(stages, request, surroundings);
  const { passed, failed, left } = addResults('all', results);
  const isEmpty = tests.length > 0 && !changed && passed + failed.length + left === 0;

  const remarks = [`This run took ${((performance.now() - startedMs) / 60_000).toFixed(1)} minutes.`];
  if (missing) remarks.push(`Could not install ${missing}. The first lines of this output say why.`);
  if (isEmpty) remarks.push('FAILED: no test has run');
  if (left > 0) remarks.push(`NOT COMPLETE: ${countOf(left, 'job')} did not begin.`);
  if (passed > 0 && failed.length + left > 0)
    remarks.push('To leave out the files that have passed, add --resume.');
  print(summaryOf(results, remarks));

  if (failed.length > 0 || isEmpty) return 1;
  return left > 0 ? 3 : 0;
}

function abridge(files: readonly string[]): string {
  const first = files.slice(0, 2).join(', ');
  return files.length > 2 ? `${first} and ${files.length - 2} more` : first;
}

async function runHunt(request: HuntRequest): Promise<number> {
  const machine = { cores: CORES, versions: await etcdVersions() };
  const finds = await hunt(request, (target, seed) => roundOf(target, seed, machine), surroundings);
  return finds === 0 ? 0 : 1;
}

async function etcdVersions(): Promise<readonly string[]> {
  const { acceptedEtcds } = await import('../test/real-etcd/binaries.ts');
  return acceptedEtcds().map(({ version }) => `3.${version.minor}`);
}
