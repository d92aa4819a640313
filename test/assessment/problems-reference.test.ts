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
  move: 'moving in',
  follower: 'a follower',
};
const sorted = (rows: Readonly<Record<string, ProblemRow>>): readonly (readonly [string, ProblemRow])[] =>
  Object.entries(rows).toSorted(([left], [right]) => (left < right ? -1 : 1));
const ROWS = sorted(Object.assign({}, ...Object.values(PROBLEMS)));

function formatRow([code, row]: readonly [string, ProblemRow]): string {
  const { level, meaning, remedy, guidance, next, alert } = row;
  const name = level === 'grave' ? `**\`${code}\`**` : `\`${code}\``;
  const action = remedy === undefined ? guidance : fitRemedy(remedy);
  const command = next === undefined ? '' : `\`${commandText(next, 'SLOT', 'URL')}\``;

  const line = `| <a id="${code}"></a>${name} | ${meaning} | ${action} | ${command} | ${alert ?? 'none'} |`;
  return line.replaceAll('](', '](../').replaceAll('../reference/', '');
}

test('docs/reference/status-codes.md is up to date', async () => {
  const tables = Object.entries(PROBLEMS).flatMap(([topic, rows]) => [
    `## Codes for ${TITLES[topic] ?? topic}`,
    '',
    '| code | meaning | what to do | next command | alert |',
    '| --- | --- | --- | --- | --- |',
    ...sorted(rows).map(formatRow),
    '',
  ]);
  const page = [
    '# Codes in `status`',
    '',
    'Generated from `src/assessment/problems/` by `npm run docs`. To start from a symptom or an alert, see',
    '[Troubleshoot](../troubleshoot.md).',
    '',
    'A code in bold means that the data or the service is in danger now. `status --warnings` prints its message, which has',
    'the details, and the complete next command. An option is named by its flag: see [Change an option](../configure.md#change-an-option).',
    '',
    ...tables,
  ];
  await expect(page.join('\n')).toMatchFileSnapshot('../../docs/reference/status-codes.md');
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
