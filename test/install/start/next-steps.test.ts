import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { planOf } from '../../../src/framework/view/plan-parts.ts';
import { absenceAdviceOf } from '../../../src/install/setup/platform-name.ts';
import { nextSteps } from '../../../src/install/start/next-steps.ts';
import { provenPage } from '../../framework/page/sample-page.ts';

const PLATFORM = { command: (...words: readonly string[]) => ({ run: words, typed: words.join(' ') }) };

test('start suggests a drill only until one has passed', () => {
  expect(nextSteps(provenPage({}, []).view, PLATFORM, 'systemd')).toEqual(['Next: drill run lose-majority']);
  expect(nextSteps(provenPage().view, PLATFORM, 'systemd')).toEqual([]);
});

test.for([
  [3, 'WAITING', 'update start'],
  [3, 'WAITING', 'update resume'],
  [1, 'WAITING', 'update start --force'],
  [3, 'PENDING', undefined],
  [1, 'PENDING', undefined],
  [1, 'IN_PROGRESS', undefined],
] as const)(
  'for %i members and an update that is %s, start suggests what the plan waits for: %s',
  ([size, status, command]) => {
    const plans = [{ ...planOf('update', 'serial', []), status, command }];
    expect(nextSteps({ ...provenPage().view, size, plans }, PLATFORM, 'systemd').at(-1)).toBe(
      `Next: ${command ?? 'update status'}`,
    );
  },
);

test('on DC/OS, the advice for a silent scheduler names the subcommand', async ({ onTestFinished }) => {
  const directory = mkdtempSync(join(tmpdir(), 'next-steps-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'dcos.json'), '{}');
  writeFileSync(
    join(directory, 'options.json'),
    '{"master": "http://master:5050", "framework-name": "store"}',
  );
  expect(await absenceAdviceOf(directory)).toContain('dcos etcd --name=store');
});
