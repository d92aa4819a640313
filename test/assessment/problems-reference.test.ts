import { expect, test } from 'vitest';
import type { ProblemRow } from '../../src/assessment/problem-row.ts';
import { PROBLEMS } from '../../src/assessment/problems.ts';
import { commandText, fitRemedy } from '../../src/assessment/step.ts';
import { textOf } from '../monitoring/shipped-files.ts';

const TITLES: Readonly<Record<string, string>> = {
  recovery: 'recoveries',
  archive: 'the archive',
  scheduler: 'the scheduler',
  tls: 'TLS',
  follower: 'a follower',
};
const sorted = (rows: Readonly<Record<string, ProblemRow>>): readonly (readonly [string, ProblemRow])[] =>
  Object.entries(rows).toSorted(([left], [right]) => (left < right ? -1 : 1));
const ROWS = sorted(Object.assign({}, ...Object.values(PROBLEMS)));

function lineOf([code, { level, meaning, remedy, next, alert }]: readonly [string, ProblemRow]): string {
  const name = level === 'grave' ? `**\`${code}\`**` : `\`${code}\``;
  const command = next && `\`${commandText(next, 'SLOT', 'URL')}\``;
  const action = [remedy && fitRemedy(remedy), command].filter(Boolean).join(' ');
  return `| <a id="${code}"></a>${name} | ${meaning} | ${action} | ${alert ?? 'none'} |`;
}

test('the codes in docs/troubleshoot.md are up to date', async () => {
  const heading = '## Codes in `status`';
  const [before] = textOf('docs/troubleshoot.md').split(heading);
  const tables = Object.entries(PROBLEMS).flatMap(([topic, rows]) => [
    `### Codes for ${TITLES[topic] ?? topic}`,
    '',
    '| code | meaning | what to do | alert |',
    '| --- | --- | --- | --- |',
    ...sorted(rows).map(lineOf),
    '',
  ]);
  const page = [
    `${before}${heading}`,
    '',
    'A code in bold means that the data or the service is in danger now. Its message has the details, and',
    '`status --warnings` prints the whole command, and how to [change an option](configure.md#change-an-option).',
    '`npm run docs` generates these tables from `src/assessment/problems/`.',
    '',
    ...tables,
  ];
  await expect(page.join('\n')).toMatchFileSnapshot('../../docs/troubleshoot.md');
});

test('the codes in monitoring/alerts.yml are up to date', async () => {
  const rules = textOf('monitoring/alerts.yml').replaceAll(
    /(- alert: EtcdMesos(\w+)\n +expr: \|\n +etcd_mesos:problems\{code([=!])~")[^"]*/g,
    (_, start: string, name: string, operator: string) => {
      // The rule that excludes codes also takes those of later releases.
      const codes = ROWS.filter(([, { alert }]) => (alert === name) === (operator === '='));
      return start + codes.map(([code]) => code).join('|');
    },
  );
  await expect(rules).toMatchFileSnapshot('../../monitoring/alerts.yml');
});
