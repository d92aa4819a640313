import { expect, test } from 'vitest';
import { renderKubernetes, renderKubernetesNode } from '../../scripts/package/kubernetes-app.ts';
import { renderApp } from './cosmos.ts';
import { type App, keepApps } from './marathon.ts';

const HANDING_OVER = { instances: 2, 'hand-over': true };

test.concurrent.for<[string, number, string, App]>([
  ['the default node', 1, '-+', renderKubernetesNode({})],
  ['the default control plane', 1, '-+', renderKubernetes({})],
  ['one control plane by choice', 2, '+-', renderKubernetes({ kubernetes: { instances: 1 } })],
  ['two control planes', 2, '-+-+', renderKubernetes({ kubernetes: { instances: 2 } })],
  ['two control planes that hand over', 3, '+-+-', renderKubernetes({ kubernetes: HANDING_OVER })],
  [
    'two that cannot ask Marathon',
    2,
    '-+-+',
    renderKubernetes({ kubernetes: HANDING_OVER, mesos: { marathon: '' } }),
  ],
  ['two nodes', 2, '-+-+', renderKubernetesNode({ node: { instances: 2 } })],
  ['two schedulers', 2, '--++', renderApp({ scheduler: { standby: true } })],
])(
  'an update of %s on %i agents stops (-) and starts (+) tasks as %s',
  async ([, agents, order, app], context) => {
    let events = '';
    const marathon = keepApps(context, {
      hosts: () => ['a', 'b', 'c'].slice(0, agents),
      passes: async () => true,
      launch: async (_app, host) => {
        events += '+';
        const { promise: ended, resolve } = Promise.withResolvers<{ state: string }>();
        const kill = async (): Promise<void> => {
          events += '-';
          resolve({ state: 'TASK_KILLED' });
        };
        return { host, ports: [], ended, kill };
      },
    });
    for (const _ of ['install', 'update']) {
      events = '';
      marathon.put(app);
      await marathon.deployed(app.id);
    }
    expect(events).toBe(order);
  },
);
