import { expect, test } from 'vitest';
import { FOLLOWER_SERIES } from '../../src/follower/follower-metrics.ts';
import { SERIES } from '../../src/framework/view/metrics.ts';
import { ARCHIVE_STATES } from '../../src/protocol/api/archive-view.ts';
import { outlookSchema } from '../../src/protocol/recovery/outlook.ts';
import { PROXY_SERIES } from '../../src/proxy/proxy-api.ts';
import { DASHBOARD, PANEL_QUERIES, RULES, textOf } from './shipped-files.ts';

const ALERTS = RULES.flatMap(({ alert, ...rule }) => (alert === undefined ? [] : [{ alert, ...rule }]));
const QUERIES = [
  ...RULES.map(({ expr }) => expr),
  ...PANEL_QUERIES,
  ...DASHBOARD.templating.list.map(({ query }) => query),
].join('\n');
const TROUBLESHOOT = textOf('docs/troubleshoot.md');

const found = (pattern: RegExp, text: string): string[] =>
  [...text.matchAll(pattern)].map(([, one = '']) => one);

test('the rules and the dashboard use only metrics that exist', () => {
  const existing = [
    ...[...SERIES, ...FOLLOWER_SERIES, ...PROXY_SERIES].map(({ name }) => `etcd_mesos_${name}`),
    ...RULES.map(({ record }) => record),
  ];
  const used = new Set(found(/\b(etcd_mesos[_:]\w+)/g, QUERIES));
  expect(used.size).toBeGreaterThan(20);
  expect([...used].filter((name) => !existing.includes(name))).toEqual([]);
});

test('the rules name only states that exist', () => {
  const valuesOf = (label: string): string[] =>
    found(new RegExp(`\\b${label}[=!]~?"([^"]+)"`, 'g'), QUERIES).flatMap((pattern) => pattern.split('|'));
  const states: readonly string[] = [...ARCHIVE_STATES, ...outlookSchema.shape.state.options];
  expect(states).toEqual(expect.arrayContaining(valuesOf('state')));
});

test.for(ALERTS)('$alert is in the manual, and outlasts its scheduler', ({ alert, expr, ...rule }) => {
  expect(rule.annotations?.['runbook_url']).toBe(`docs/troubleshoot.md#${alert.toLowerCase()}`);
  const row = textOf('docs/monitoring.md')
    .split('\n')
    .find((line) => line.startsWith('|') && line.includes(`\`${alert.replace('EtcdMesos', '')}\``));
  expect(row).toMatch(new RegExp(`^\\| ${rule.labels?.['severity']} \\|.*\\| ${rule.for} \\|$`));
  expect(found(/alertname="(\w+)"/g, expr).filter((name) => name !== alert)).toEqual([]);
  expect(expr.includes('etcd_mesos:held')).toBe(alert !== 'EtcdMesosSchedulerAbsent');
});

test('the troubleshooting page has an entry for each alert, and for no other', () => {
  expect(found(/^### (EtcdMesos\w+)$/gm, TROUBLESHOOT)).toEqual(ALERTS.map(({ alert }) => alert));
});
