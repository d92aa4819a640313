import { join } from 'node:path';
import { expect, test } from 'vitest';
import { expectNoKeyServed } from '../agent-files.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { until } from '../wait.ts';
import { startScheduler } from './scheduler-process.ts';
import { agentNames, smallAgents } from './small-agents.ts';

const WAIT_MS_MAX = 120_000;
const SMALL = '--cluster-size=1 --cpus=0.1 --mem=256 --disk=1024 --artifact=checkout'.split(' ');

test.for([
  { servesFiles: true, codes: ['agent-files-open'] },
  { servesFiles: false, codes: [] },
])(
  'a healthy cluster whose agent has servesFiles: $servesFiles warns with $codes',
  async ({ servesFiles, codes }, context) => {
    skipWithout(context, 'etcd', 'setpriv');
    const directory = temporaryDirectory(context);
    const agents = smallAgents(agentNames(1)).map((agent) => ({ ...agent, servesFiles }));
    const mesos = await startMesos({ directory: join(directory, 'mesos'), agents });
    context.onTestFinished(() => mesos.close());
    const scheduler = startScheduler({ masterUrl: mesos.masterUrl, directory, args: SMALL });
    context.onTestFinished(async () => void (await scheduler.stop()));

    const view = await until('a healthy cluster, and the agent’s answer', WAIT_MS_MAX, async () => {
      const seen = await scheduler.view();
      expect(seen.health.state).toBe('healthy');
      expect(seen.warnings.map(({ code }) => code).filter((code) => code.startsWith('agent-files'))).toEqual(
        codes,
      );
      return seen;
    });

    expect(view.safety?.codes).toEqual(expect.arrayContaining(codes));
    expect(await scheduler.cli('status')).toMatchObject({ code: 0 });
    if (servesFiles) await expectNoKeyServed(mesos, view);
  },
);
