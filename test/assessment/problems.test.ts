import { Command } from 'commander';
import { expect, test, vi } from 'vitest';
import { assess } from '../../src/assessment/assess.ts';
import { PROBLEMS } from '../../src/assessment/problems.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { sampleView } from '../framework/sample-view.ts';
import { RULES } from '../monitoring/shipped-files.ts';
import { readProject } from '../tidy/project-files.ts';

const ROWS = Object.values(PROBLEMS).flatMap((rows) => Object.entries(rows));
const CODES = ROWS.map(([code]) => code);

test('each code has one row, and a place that detects it', () => {
  expect(new Set(CODES).size).toBe(CODES.length);
  const sources = readProject()
    .filter(({ path }) =>
      /^src\/(reconcile|framework|archiving|follower|runtime|assessment\/(assess|conditions|format-warnings))/.test(
        path,
      ),
    )
    .map(({ text }) => text)
    .join('');
  const written = CODES.filter((code) => !/^order-|-holds-majority$/.test(code));
  expect(written.filter((code) => !sources.includes(`'${code}'`))).toEqual([]);
});

test('every warning has an alert, and a grave one has a critical alert', () => {
  const severityOf = (name: string | null): string | undefined =>
    RULES.find(({ alert }) => alert === `EtcdMesos${name}`)?.labels?.['severity'];
  // An uninstall ends all alerts.
  const alerting = ROWS.filter(([code, { level }]) => level !== 'notice' && code !== 'uninstalling');
  const grave = alerting.filter(([, { level }]) => level === 'grave');
  expect(grave.filter(([, { alert }]) => severityOf(alert) !== 'critical')).toEqual([]);
  expect(alerting.filter(([, { alert }]) => severityOf(alert) === undefined)).toEqual([]);
});

test('the command line accepts the next command of every problem', async () => {
  const blocked = CODES.map((code) => ({ code, slot: 'etcd-1', message: '' }));
  const lines = new Set(assess(sampleView({ blocked })).problems.map(({ next }) => next.command));
  expect(lines.size).toBeGreaterThan(12);
  for (const line of lines) {
    const [name, ...words] = line.split(' ');
    const command = new Command().exitOverride();
    (await COMMANDS.find((entry) => entry.name === name)?.load())?.register(command);
    const action = vi.fn();
    for (const each of [command, ...command.commands]) each.action(action);
    await command.parseAsync(words, { from: 'user' });
    expect(action, line).toHaveBeenCalledOnce();
  }
});

test.for([
  { from: 3, voters: 4, healthyVoters: 4, isMissing: false },
  { from: 3, voters: 4, healthyVoters: 3, isMissing: true },
  { from: 3, voters: 2, healthyVoters: 2, isMissing: true },
  { from: 1, voters: 2, healthyVoters: 2, isMissing: true },
])('from $from members to 5, $healthyVoters of $voters voters are too few: $isMissing', (given) => {
  const { from, voters, healthyVoters, isMissing } = given;
  const view = sampleView({
    size: 5,
    scaling: { from, by: 'root', atMs: 1 },
    health: { state: 'degraded', voters, healthyVoters, leader: null },
  });

  expect(assess(view).problems.some(({ code }) => code === 'voters-missing')).toBe(isMissing);
});
