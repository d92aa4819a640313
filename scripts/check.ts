import path from 'node:path';
import { CORES } from '../test/suites.ts';
import { hunt } from './checks/hunt.ts';
import { roundOf } from './checks/hunt-rounds.ts';
import { type CheckRequest, type HuntRequest, requestOrExit, USAGE } from './checks/request.ts';
import { summaryOf } from './checks/results.ts';
import { ROOT, type Surroundings } from './checks/run-stage.ts';
import { runStages } from './checks/run-stages.ts';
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

const asked = requestOrExit(process.argv.slice(2));
if (asked.kind === 'help') print(USAGE);
else process.exitCode = asked.kind === 'hunt' ? await runHunt(asked) : await runCheck(asked);

async function runCheck(request: CheckRequest): Promise<number> {
  const { staticChecks, suites, all, changed, matrix, expectedSkips } = request;
  const missing = process.env['MISSING_TOOLS'];
  if (missing && expectedSkips !== null) {
    print(`FAILED: could not install ${missing}\n`);
    return 1;
  }
  const versions = matrix ? await etcdVersions() : [];
  const tests = suites.flatMap((suite) => stagesOf(suite, { cores: CORES, all, changed, versions }));
  const results = await runStages([BUILD, ...staticChecks, ...tests], request, surroundings);
  const hasFailed = results.some(({ failed }) => failed.length > 0);
  const isEmpty = tests.length > 0 && !changed && !hasFailed && results.every(({ passed }) => passed === 0);
  const remarks = [
    ...(missing ? [`Could not install ${missing}. The first lines of this output say why.`] : []),
    ...(isEmpty ? ['FAILED: no test has run'] : []),
    ...(hasFailed && tests.length > 1 ? ['To leave out the suites that have passed, add --resume.'] : []),
  ];
  print(summaryOf(results, remarks));
  return hasFailed || isEmpty ? 1 : 0;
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
