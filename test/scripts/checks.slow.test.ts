import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { judgeRun } from '../conformance/results.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

test('a check whose stages run no test fails, and says why', () => {
  const args = [join(import.meta.dirname, '../../scripts/check.ts'), 'real-mesos', 'real-mesos-posix'];
  const env = { ...process.env, MESOS_DIR: '' };
  const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  expect(stdout).toMatch(/no test has run.*MESOS_DIR is not set/s);
  expect(status).toBe(1);
});

const PULLS = '[sig-node] ImageVolume should succeed with pod and pull policy of Always [Conformance]';

test.for([
  ['passes', 'It', 'planted', 'passed', []],
  ['needs a registry', 'It', PULLS, 'failed', []],
  ['fails', 'It', 'planted', 'failed', ['failed\tplanted']],
  ['is interrupted', 'It', PULLS, 'interrupted', [`interrupted\t${PULLS}`]],
  ['is skipped', 'It', 'planted', 'skipped', ['only 0 of 1 tests ran']],
  ['is never set up', 'BeforeSuite', '', 'failed', ['failed\tBeforeSuite', 'only 0 of 1 tests ran']],
] as const)(
  'a conformance test that %s gets the same verdict in the next run',
  ([, LeafNodeType, LeafNodeText, State, problems], context) => {
    const directory = temporaryDirectory(context);
    const suite = {
      PreRunStats: { SpecsThatWillRun: 1 },
      SpecReports: [{ LeafNodeType, LeafNodeText, State }],
    };
    writeFileSync(join(directory, 'report.json'), JSON.stringify([suite]));
    expect([judgeRun(directory).problems, judgeRun(directory).problems]).toEqual([problems, problems]);
  },
);
