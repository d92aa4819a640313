import { parseArgs } from 'node:util';
import { describeError } from '../../src/base/errors.ts';
import { SUITES, type Suite, type Tier } from '../../test/suites.ts';
import { HUNT_TARGETS, OVERLOADED_SUITES, USUAL_TARGETS } from './hunt-rounds.ts';
import { BUILD, STATIC_CHECKS, type Stage } from './stages.ts';

export interface CheckRequest {
  readonly kind: 'check';
  readonly staticChecks: readonly Stage[];
  readonly suites: readonly Suite[];
  readonly all: boolean;
  readonly changed: boolean;
  readonly matrix: boolean;
  readonly resume: boolean;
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
const HUNT_MINUTES_MAX = 24 * 60;

export const USAGE = `./scripts/check               the first tier
./scripts/check integration   the integration tier
./scripts/check --all         both, and the long suites
./scripts/check --changed     lint, types, and the unit tests that import a file with uncommitted changes
./scripts/check STAGE...      only these stages

  --resume          leave out the suites that passed when this command last ran
  --matrix          run each scenario with every installed etcd version
  --require         a skipped test, or a tool that cannot be installed, is a failure
  --may-skip TEXT   like --require, but allow skips whose line contains TEXT; can be repeated

./scripts/check hunt [--minutes N] [TARGET...]   search with fresh seeds for N minutes (default: ${HUNT_MINUTES})

first tier:    ${FIRST.join(' ')}
integration:   ${namesIn('integration').join(' ')}
long suites:   ${namesIn('long').join(' ')}
only by name:  ${namesIn('named').join(' ')}
hunt targets:  ${USUAL_TARGETS.join(' ')}, or another scenario of the simulation

To run one file: npx vitest run FILE
Exit codes: 0 if nothing failed, 1 if something failed or no test ran, 2 for wrong arguments.
`;

/** The stages' names in earlier releases. */
const FORMER_NAMES = new Map([
  ['k8s', 'kubernetes'],
  ['k8s-real-mesos', 'kubernetes-real-mesos'],
  ['mesos', 'production'],
  ['etcd', 'real-etcd'],
  ['crash', 'e2e/crash'],
  ['package-start', 'package/start'],
  ['lives', 'sim/lives'],
  ['mutants', 'sim/mutants'],
  ['proxy', 'proxy/cluster'],
  ['drills', 'drills/cluster'],
  ['monitoring', 'monitoring/cluster'],
]);

export function requestOrExit(args: readonly string[]): Request {
  try {
    return parseRequest(args);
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
      require: flag,
      'may-skip': { type: 'string', multiple: true },
    },
    allowPositionals: true,
  });
  const { all, changed, matrix, resume } = values;
  const expectedSkips = values['may-skip'] ?? (values.require ? [] : null);
  if (expectedSkips?.includes('')) throw new Error('--may-skip needs a text');
  const names = chosenNames(positionals, values);
  assertKnown('stage', names, [...EVERYTHING, ...namesIn('named')]);
  const staticChecks = STATIC_CHECKS.filter(({ name }) => names.includes(name));
  const suites = SUITES.filter(({ name }) => names.includes(name));
  return { kind: 'check', staticChecks, suites, all, changed, matrix, resume, expectedSkips };
}

function chosenNames(
  typed: readonly string[],
  { all, changed }: Pick<CheckRequest, 'all' | 'changed'>,
): readonly string[] {
  if (typed.length > 0)
    return typed.flatMap((name) =>
      name === 'integration' ? namesIn(name) : (FORMER_NAMES.get(name) ?? name),
    );
  if (changed) return [...namesOf(STATIC_CHECKS), 'unit'];
  return all ? EVERYTHING : FIRST;
}

function parseHunt(args: readonly string[]): HuntRequest {
  const { values, positionals } = parseArgs({
    args: [...args],
    options: { minutes: { type: 'string', default: String(HUNT_MINUTES) } },
    allowPositionals: true,
  });
  const minutes = Number(values.minutes);
  if (!(minutes > 0 && minutes <= HUNT_MINUTES_MAX))
    throw new Error(
      `--minutes takes a number above 0 and up to ${HUNT_MINUTES_MAX}, not '${values.minutes}'`,
    );
  assertKnown('target', positionals, HUNT_TARGETS);
  const targets = positionals.length > 0 ? positionals : USUAL_TARGETS;
  return { kind: 'hunt', minutes, targets, suites: targets.includes('overload') ? OVERLOADED_SUITES : [] };
}

function assertKnown(kind: string, names: readonly string[], known: readonly string[]): void {
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0) throw new Error(`unknown ${kind}: ${unknown.join(', ')}`);
}
