import type { LocalCheckReport } from '../../drills/check-steps.ts';
import { alignColumns } from '../common/output.ts';

const KEYS_SHOWN_MAX = 20;

/** The output of `etcd-mesos local up --check`. */
export function renderCheck(report: LocalCheckReport): string {
  const table = alignColumns([
    ['STEP', 'REPAIRED AFTER', 'WITHOUT WRITES', 'RESULT'],
    ...report.steps.map((step) => [
      step.name,
      step.wholeAfterMs === null ? '-' : `${step.wholeAfterMs} ms`,
      `${step.withoutWritesMs} ms`,
      step.problems.length === 0 ? 'ok' : 'FAILED',
    ]),
  ]);
  const details = report.steps.flatMap((step) => [
    '',
    `${step.name}:`,
    `  fault    ${step.done}`,
    `  result   ${step.seen}`,
    ...step.problems.map((problem) => `  PROBLEM  ${problem}`),
  ]);
  const lines = [
    ...table,
    ...details,
    '',
    `${report.acknowledgedWrites} writes were acknowledged, ${report.missingWrites.length} are missing`,
    ...report.missingWrites.slice(0, KEYS_SHOWN_MAX).map((key) => `  missing: ${key}`),
    report.ok ? 'the check has passed' : 'the check has FAILED',
  ];
  return `${lines.join('\n')}\n`;
}
