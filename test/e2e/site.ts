import { join } from 'node:path';
import type { TestContext } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { ownUserName } from '../../src/runtime/scheduler/scheduler-config.ts';
import { PROGRAM } from '../built-program.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { until } from '../wait.ts';
import { type SchedulerProcess, watchScheduler } from './scheduler-process.ts';
import { agentNames, smallAgents } from './small-agents.ts';

/* Unlike elsewhere, these schedulers get no choice that the test does not name. */

export const WAIT_MS_MAX = 120_000;
const SMALL =
  '--cluster-size=1 --cpus=0.1 --mem=256 --disk=1024 --artifact=checkout --listen=127.0.0.1 --port=0';
export const MEMBERS = [`--user=${ownUserName()}`, '--allow-defective-etcd'];

export async function openSite(context: TestContext) {
  skipWithout(context, 'etcd', 'setpriv');
  const directory = temporaryDirectory(context);
  const at = (name: string): string => join(directory, name);
  const mesos = await startMesos({ directory: at('mesos'), agents: smallAgents(agentNames(1)) });
  context.onTestFinished(() => mesos.close());

  const common = [`--master=${mesos.masterUrl}`, `--state-dir=${at('state')}`, ...SMALL.split(' ')];
  const start = (...args: readonly string[]): SchedulerProcess => {
    const command = [process.execPath, PROGRAM, 'scheduler', ...common, ...args];
    const scheduler = watchScheduler(spawnInOwnSession(command, process.env), directory);
    context.onTestFinished(async () => void (await scheduler.stop()));
    return scheduler;
  };
  const serve = async (...args: readonly string[]): Promise<PublishedView> => {
    const scheduler = start(...args);
    const view = await until('a healthy cluster with a backup', WAIT_MS_MAX, async () => {
      const seen = await scheduler.view();
      return seen.health.state === 'healthy' && seen.archive?.lastFull != null && seen;
    });
    await scheduler.stop();
    return view;
  };
  return { at, common, start, serve };
}
