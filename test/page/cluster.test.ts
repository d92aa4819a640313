import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { PROGRAM } from '../built-program.ts';
import { LOGIN, startAdminRouter } from '../cli/admin-router.ts';
import { startDrill } from '../drills/cluster/drill-process.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { startBrowser } from './browser.ts';

const answer = (question: string): string => `.answer:has(h3:text-is("${question}"))`;
const TOLERANCE = answer('Can still fail');
const RESTORE = answer('Last test restore');
const DRILL = answer('Last drill');

test('one open page follows a closed cluster through a bad night', async (context) => {
  skipWithout(context, 'openssl');
  const open = await startBrowser(context);
  const agents = smallAgents(agentNames(3)).map((agent, at) => ({ ...agent, zone: `eu-west-1${'abc'[at]}` }));
  const trial = await startRecoveryTrial(context, { agents });
  const { hosts } = trial;
  const url = trial.apiUrl;
  const options = [`--archive=${trial.archive}`, '--auto-reseed=false', '--allow-drills'];
  const start = () => trial.start(...options);
  /** Runs a command as it was copied from the page, in the directory that has the README's files. */
  const run = async (line: string, ...more: readonly string[]): Promise<void> => {
    const script = `etcd-mesos() { "$NODE" "$PROGRAM" "$@"; }; ${line.trim()} "$@"`;
    const env = { PATH: process.env['PATH'], NODE: process.execPath, PROGRAM };
    const options = { cwd: trial.directory, env, timeout: PHASE_MS_MAX };
    await promisify(execFile)('bash', ['-c', script, 'bash', ...more], options);
  };
  start();
  const clients = await trial.startClients();
  await clients.stop();
  const tab = await open(url);

  expect(await tab.page.locator(answer('Archive')).getByRole('img').getAttribute('aria-label')).toBe('OK');
  await tab.shows(TOLERANCE, /1 member\n+3 of 3 voters healthy/);
  await tab.shows(RESTORE, /Not proven/);
  // The archive lies beside the scheduler's state.
  await tab.shows('.verdict', /^Not fully.*backups-on-own-disk/s);
  await run(await tab.copy('.tasks li:has-text("test restore")'));
  await tab.shows(RESTORE, /Passed/);
  await tab.shows('.zones', /eu-west-1a.*eu-west-1b.*eu-west-1c/s);
  await tab.shows('.window', /Epoch 1.*2 full backups/s);
  await tab.inspect('healthy');

  const [leader, follower] = await trial.members();
  await hosts.powerOff(follower);
  await tab.shows(TOLERANCE, /None\n+2 of 3 voters healthy/);
  await tab.shows('#to-do', new RegExp(follower.slot));
  await tab.shows('.zones', new RegExp(`${follower.slot}\\s+no response`));
  await tab.shows('#timeline', /the cluster is degraded/);
  await tab.inspect('degraded');

  await hosts.powerOff(leader);
  await hosts.markGone(leader, follower);
  await tab.shows('.outage', /needs your approval.*at risk/s);
  await tab.shows('#timeline', /needs an operator’s approval/);
  await tab.shows('.verdict', /^No\./);
  await tab.inspect('approval');

  // The recovery waits for the two other members until their hosts are back.
  const recovering = run(await tab.copy('.outage'), '--yes');
  await trial.awaitStep('fetch');
  await tab.shows('.outage', /recovery is running.*done: build.*now: launch the other members/s);
  await tab.inspect('recovering');
  await hosts.reinstall(leader, follower);
  await recovering;
  await trial.recovered(2);
  await tab.shows('.recovery', /loss possible.*into epoch 2.*start the new cluster/s);
  await tab.shows('.window', /Epoch 1.*Epoch 2.*from epoch 1/s);

  await tab.shows(DRILL, /Never/);
  for (const names of [['kill-leader', 'kill-follower'], ['kill-leader']]) {
    await trial.settled('the cluster to be at rest', ({ drill }) => drill === undefined);
    await startDrill([
      ...names,
      '--live',
      '--yes',
      `--scheduler=${url}`,
      `--token-file=${trial.tokenFile}`,
    ]).reports(0);
  }
  await tab.shows(DRILL, /Passed.*kill-leader, on this cluster/s);
  await tab.shows('.trend', /kill-follower.*1 run.*kill-leader.*2 runs/s);
  await tab.shows('h1', /is healthy/);
  await tab.shows('#timeline', /kill-leader passed.*kill-follower passed/s);
  await tab.inspect('drills');

  await trial.scheduler().kill();
  await tab.shows('#outdated', /out of date: it shows \d{4}-/);
  await tab.inspect('stale');
  start();
  await until('the page to be current', PHASE_MS_MAX, () => tab.page.locator('#outdated').isHidden());
  await tab.shows('#timeline', /is healthy.*taking over as generation 2.*\d earlier events/s);
  await tab.page.locator('#earlier > summary').click();
  const night = [
    /kill-leader passed/,
    /epoch 2 is serving/,
    /needs an operator’s approval/,
    /reported as lost/,
    /has formed/,
  ];
  await tab.shows('#timeline', new RegExp(night.map(({ source }) => source).join('.*'), 's'));
  await tab.shows(RESTORE, /Passed/);
  await tab.inspect('restarted');

  const router = await startAdminRouter('etcd', () => url.replace('http:', 'https:'));
  context.onTestFinished(router.close);
  const routed = await open(`${router.url}/service/etcd/`, {
    ignoreHTTPSErrors: true,
    extraHTTPHeaders: { authorization: `token=${LOGIN}` },
  });
  await routed.shows('h1', /is healthy/);
  expect(await routed.copy('.tasks li:has-text("loss-possible")')).toBe(
    'dcos etcd --name=etcd recovery show',
  );
});
