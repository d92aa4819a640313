import { readFileSync } from 'node:fs';
import path from 'node:path';
import { createChance } from '../../test/sim/prng.ts';
import { SCENARIO_NAMES } from '../../test/sim/scenario-names.ts';
import { filesOf, ownerOf, SUITES, type Suite, USUAL_ETCD } from '../../test/suites.ts';
import { ROOT } from './run-stage.ts';
import type { Stage } from './stages.ts';

/** The simulation's scenarios in which the seed decides what fails. */
const RANDOM_SCENARIOS = [
  'faults',
  'disasters',
  'damage',
  'outvoting',
  'move-in',
  'tls',
  'harm',
  'cure',
  'second-site',
  'follower',
  'slow-store',
];

/** `overload` is last, because one of its rounds can use up a short hunt. */
export const USUAL_TARGETS: readonly string[] = ['fuzzers', ...RANDOM_SCENARIOS, 'overload'];
export const HUNT_TARGETS: readonly string[] = [
  'fuzzers',
  'overload',
  'accidents',
  'serving',
  ...SCENARIO_NAMES,
];

const suitesNamed = (...names: readonly string[]): readonly Suite[] =>
  SUITES.filter(({ name }) => names.includes(name));
const OVERLOADED_SUITES = suitesNamed('smoke', 'e2e', 'real-etcd');
/** Random deletions under real Kubernetes and among plain keys, each followed by the undo that the summary proposes. */
const ACCIDENT_FILES = ['test/kubernetes/accidents.test.ts', 'test/real-etcd/accidents.test.ts'];
/** The same with real kubelets, judged by what serves. */
const SERVING_FILES = ['test/kubernetes/serving-undo.test.ts'];

/** The suites whose programs a hunt needs. */
export function suitesToHunt(targets: readonly string[]): Suite[] {
  const suites: Suite[] = [];
  if (targets.includes('overload')) suites.push(...OVERLOADED_SUITES);
  if (targets.includes('accidents')) suites.push(...suitesNamed(...ACCIDENT_FILES.map(ownerOf)));
  if (targets.includes('serving')) suites.push(...suitesNamed(...SERVING_FILES.map(ownerOf)));
  return suites;
}

/** A round is small, because a hunt never stops one: a test that is killed leaves its servers and files behind. */
const SEEDS_PER_CORE = 8;
const FUZZERS_PER_CORE = 4;
const ROUND_LIMIT_MIN = 30;

export interface Machine {
  readonly cores: number;
  /** The installed etcd versions, such as 3.6. */
  readonly versions: readonly string[];
}

/** Returns one round. Its command and environment are all that is needed to replay it. */
export function roundOf(target: string, seed: number, { cores, versions }: Machine): Stage {
  const round = { name: `${target}-${seed}`, limitMin: ROUND_LIMIT_MIN };
  const random = createChance(seed).stream('hunt');
  const tests = (files: readonly string[], environment: Readonly<Record<string, string>>): Stage => {
    const projects = new Set(files.map((file) => `--project=${ownerOf(file)}`));
    return {
      ...round,
      command: ['npx', 'vitest', 'run', '--reporter=default', ...projects],
      environment: { SEED: String(seed), ...environment },
      files,
    };
  };
  if (target === 'fuzzers')
    return tests(random.shuffle(seededFiles()).slice(0, FUZZERS_PER_CORE * cores), {});
  if (target === 'accidents') return tests(ACCIDENT_FILES, {});
  if (target === 'serving') return tests(SERVING_FILES, {});
  if (target === 'overload') {
    const etcd = versions.length > 0 ? random.pick(versions) : USUAL_ETCD;
    return tests([random.pick(OVERLOADED_SUITES.flatMap(filesOf))], { OVERLOAD: 'true', TEST_ETCD: etcd });
  }
  const seeds = [`--from=${seed}`, `--seeds=${SEEDS_PER_CORE * cores}`];
  return { ...round, command: ['npm', 'run', 'sim', '--', `--scenario=${target}`, ...seeds] };
}

/** The tests without servers whose input depends on SEED. */
function seededFiles(): readonly string[] {
  return suitesNamed('unit', 'slow', 'package', 'replay')
    .flatMap(filesOf)
    .filter((file) =>
      /from '(fast-check|[./]+\/(fuzz|seed)\.ts)'/.test(readFileSync(path.join(ROOT, file), 'utf8')),
    );
}
