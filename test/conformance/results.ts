import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/* Judges one run by Ginkgo's report. No earlier run counts. */

interface Spec {
  readonly ContainerHierarchyTexts: readonly string[] | null;
  readonly LeafNodeType: string;
  readonly LeafNodeText: string;
  readonly State: string;
  readonly Failure?: { readonly Message: string };
}

interface Suite {
  readonly PreRunStats: { readonly SpecsThatWillRun: number };
  readonly SpecialSuiteFailureReasons: readonly string[] | null;
  readonly SpecReports: readonly Spec[];
}

/** These tests pull with the policy Always, and the nodes have no registry. */
const MAY_FAIL = [
  /^\[sig-auth\] Projected PodCertificate .* should allow server and client pods to establish an mTLS connection /,
  /^\[sig-node\] ImageVolume should succeed with pod and pull policy of Always /,
];
const CAUSE_CHARS_MAX = 200;

const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ');

/** Reads report.json in `directory`, writes each test's result to results.tsv there, and returns why the run has failed. */
export function judgeRun(directory: string): {
  readonly summary: string;
  readonly problems: readonly string[];
} {
  const [suite] = JSON.parse(readFileSync(join(directory, 'report.json'), 'utf8')) as readonly [Suite];
  const steps = suite.SpecReports.filter(({ State }) => State !== 'skipped' && State !== 'pending').map(
    ({ ContainerHierarchyTexts, LeafNodeText, LeafNodeType, State, Failure }) => {
      const name = oneLine([...(ContainerHierarchyTexts ?? []), LeafNodeText || LeafNodeType].join(' '));
      const cause = Failure === undefined ? [] : [oneLine(Failure.Message).slice(0, CAUSE_CHARS_MAX)];
      return {
        isTest: LeafNodeType === 'It',
        hasPassed: State === 'passed',
        isExcused: State === 'failed' && MAY_FAIL.some((pattern) => pattern.test(name)),
        line: [State, name, ...cause].join('\t'),
      };
    },
  );
  const tests = steps.filter(({ isTest }) => isTest);
  writeFileSync(
    join(directory, 'results.tsv'),
    tests
      .map(({ line }) => `${line}\n`)
      .toSorted()
      .join(''),
  );
  const chosen = suite.PreRunStats.SpecsThatWillRun;
  return {
    summary: `${tests.filter(({ hasPassed }) => hasPassed).length} of ${chosen} tests passed`,
    problems: [
      ...steps.flatMap(({ hasPassed, isExcused, line }) => (hasPassed || isExcused ? [] : line)),
      ...(suite.SpecialSuiteFailureReasons ?? []),
      ...(tests.length < Math.max(1, chosen) ? [`only ${tests.length} of ${chosen} tests ran`] : []),
    ],
  };
}
