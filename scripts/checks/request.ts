import { parseArgs } from 'node:util';
import { describeError } from '../../src/base/errors.ts';
import { CLUSTERS, SUITES, type Suite, type Tier } from '../../test/suites.ts';
import type { Covering } from './covering.ts';
import { HUNT_TARGETS, suitesToHunt, USUAL_TARGETS } from './hunt-rounds.ts';
import { BUILD, STATIC_CHECKS, type Stage } from './stages.ts';

export interface CheckRequest {
  readonly kind: 'check';
  readonly staticChecks: readonly Stage[];
  readonly suites: readonly Suite[];
  readonly all: boolean;
  readonly changed: boolean;
  readonly matrix: boolean;
  readonly resume: boolean;
  readonly list: boolean;
  readonly since: string | null;
  /** By suite, what covers the changes since that commit. */
  readonly covering?: ReadonlyMap<string, Covering>;
  /** The time after which nothing more is begun. */
  readonly minutes: number;
  /** How many files of long scenarios run at once. */
  readonly jobs: number;
  /** A skip fails unless its line contains one of these texts. With `null`, no skip fails. */
  readonly expectedSkips: readonly string[] | null;
}

export interface HuntRequest {
  readonly kind: 'hunt';
  readonly minutes: number;
  readonly targets: readonly string[];
  /** The suites whose tools it needs. */
  readonly suites: readonly Suite[];
}

export type Request = CheckRequest | HuntRequest | { readonly kind: 'help' };

const namesOf = (named: readonly { readonly name: string }[]): string[] => named.map(({ name }) => name);
const namesIn = (tier: Tier): string[] => namesOf(SUITES.filter((suite) => suite.tier === tier));
const FIRST = [...namesOf([BUILD, ...STATIC_CHECKS]), ...namesIn('first')];
const EVERYTHING = [...FIRST, ...namesIn('integration'), ...namesIn('long')];
const HUNT_MINUTES = 10;
const MINUTES_MAX = 24 * 60;
const JOBS_MAX = 64;

export const USAGE = `./scripts/check                  the first tier
./scripts/check integration      the integration tier
./scripts/check long             the long suites
./scripts/check --all            all three
./scripts/check --since COMMIT   the long suites that cover the files that have changed since COMMIT
./scripts/check --changed        lint, types, and the unit tests that import a file with uncommitted changes
./scripts/check STAGE...         only these stages

  --resume          leave out the test files that passed when they last ran
  --minutes N       begin nothing after N minutes, and let what runs come to its end
  --jobs N          run N files of long scenarios at once (default here: ${CLUSTERS})
  --list            only say what would run
  --matrix          run each scenario with every installed etcd version
  --require         a skipped test, or a tool that cannot be installed, is a failure
  --may-skip TEXT   like --require, but allow skips whose line contains TEXT; can be repeated

./scripts/check hunt [--minutes N] [TARGET...]   search with fresh seeds for N minutes (default: ${HUNT_MINUTES})

first tier:    ${FIRST.join(' ')}
integration:   ${namesIn('integration').join(' ')}
long suites:   ${namesIn('long').join(' ')}
only by name:  ${namesIn('named').join(' ')}
hunt targets:  ${USUAL_TARGETS.join(' ')}; by name also accidents, serving, or another scenario of the simulation

To run one file: npx vitest run FILE
Exit codes: 0 if nothing failed, 1 if something failed or no test ran, 2 for wrong arguments,
3 if nothing failed, but the time was over before everything had run.
`;

export async function requestOrExit(args: readonly string[]): Promise<Request> {
  try {
    const request = parseRequest(args);
    if (request.kind !== 'check' || request.since === null) return request;

    // Reading imports needs the TypeScript compiler, which is slow to load.
    const { changedSince, findCovering } = await import('./covering.ts');
    const covering = findCovering(changedSince(request.since));
    const suites = request.suites.filter(({ name }) => covering.has(name));
    return { ...request, suites, covering };
  } catch (error) {
    process.stderr.write(`${describeError(error)}\n\n${USAGE}`);
    return process.exit(2);
  }
}

/** Throws if the arguments are wrong. */
export function parseRequest(args: readonly string[]): Request {
  if (args.includes('--help') || args.includes('-h')) return { kind: 'help' };
  return args[0] === 'hunt' ? parseHunt(args.slice(1)) : parseCheck(args);
}

function parseCheck(args: readonly string[]): CheckRequest {
  const flag = { type: 'boolean', default: false } as const;
  const { values, positionals } = parseArgs({
    args: [...args],
    options: {
      all: flag,
      changed: flag,
      matrix: flag,
      resume: flag,
      list: flag,
      since: { type: 'string' },
      minutes: { type: 'string', default: String(MINUTES_MAX) },
      jobs: { type: 'string', default: String(CLUSTERS) },
      require: flag,
      'may-skip': { type: 'string', multiple: true },
    },
    allowPositionals: true,
  });
  const { all, changed, matrix, resume, list, since = null } = values;
  const expectedSkips = values['may-skip'] ?? (values.require ? [] : null);
  if (expectedSkips?.includes('')) throw new Error('--may-skip needs a text');
  if (since !== null && (all || changed)) throw new Error('--since goes with neither --all nor --changed');

  const minutes = parseMinutes(values.minutes);
  const jobs = Number(values.jobs);
  if (!(Number.isInteger(jobs) && jobs >= 1 && jobs <= JOBS_MAX))
    throw new Error(`--jobs takes a whole number from 1 to ${JOBS_MAX}, not '${values.jobs}'`);

  const names = chosenNames(positionals, { all, changed, since });
  assertKnown('stage', names, [...EVERYTHING, ...namesIn('named')]);
  if (since !== null) assertKnown('long suite', names, namesIn('long'));

  const staticChecks = STATIC_CHECKS.filter(({ name }) => names.includes(name));
  const suites = SUITES.filter(({ name }) => names.includes(name));
  const choices = { all, changed, matrix, resume, list, since, minutes, jobs, expectedSkips };
  return { kind: 'check', staticChecks, suites, ...choices };
}

function chosenNames(
  typed: readonly string[],
  { all, changed, since }: Pick<CheckRequest, 'all' | 'changed' | 'since'>,
): readonly string[] {
  if (typed.length > 0)
    return typed.flatMap((name) => (name === 'integration' || name === 'long' ? namesIn(name) : name));
  if (since !== null) return namesIn('long');
  if (changed) return [...namesOf(STATIC_CHECKS), 'unit'];
  return all ? EVERYTHING : FIRST;
}

function parseMinutes(text: string): number {
  const minutes = Number(text);
  if (minutes > 0 && minutes <= MINUTES_MAX) return minutes;
  throw new Error(`--minutes takes a number above 0 and up to ${MINUTES_MAX}, not '${text}'`);
}

function parseHunt(args: readonly string[]): HuntRequest {
  const { values, positionals } = parseArgs({
    args: [...args],
    options: { minutes: { type: 'string', default: String(HUNT_MINUTES) } },
    allowPositionals: true,
  });
  const minutes = parseMinutes(values.minutes);
  assertKnown('target', positionals, HUNT_TARGETS);
  const targets = positionals.length > 0 ? positionals : USUAL_TARGETS;
  return { kind: 'hunt', minutes, targets, suites: suitesToHunt(targets) };
}

function assertKnown(kind: string, names: readonly string[], known: readonly string[]): void {
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0) throw new Error(`unknown ${kind}: ${unknown.join(', ')}`);
}
