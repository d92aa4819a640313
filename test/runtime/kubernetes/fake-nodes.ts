import type { Door, Knock } from '../../../src/runtime/http/knock.ts';
import type { KubeApi } from '../../../src/runtime/kubernetes/kube-api.ts';

export interface FakeNode {
  readonly taskId: string | null;
  readonly isOverdue: boolean;
  /** What every port of its host does. */
  readonly answer: Knock;
  readonly hasWork: boolean;
}

export interface FakeNodes {
  readonly api: KubeApi;
  readonly knock: (door: Door) => Promise<Knock>;
  join(host: string, state?: Partial<FakeNode>): void;
  silence(...hosts: readonly string[]): void;
  names(): readonly string[];
}

const SOUND: FakeNode = { taskId: null, isOverdue: false, answer: 'accepted', hasWork: false };

export function createFakeNodes(): FakeNodes {
  const nodes = new Map<string, FakeNode>();
  const join: FakeNodes['join'] = (host, state) => void nodes.set(host, { ...SOUND, ...state });

  const api: KubeApi = {
    readNode: (name) => {
      const node = nodes.get(name);
      const rest = {
        name,
        uid: name,
        resourceVersion: '1',
        agentId: `agent of ${name}`,
        isReady: true,
        kubelet: { host: name, port: 10_250 },
      };
      return Promise.resolve(node === undefined ? null : { ...rest, taskId: node.taskId });
    },
    readHeartbeats: (name) => {
      const all = [...nodes].map(([node, { isOverdue }]) => ({
        node,
        atMs: Date.now() - (isOverdue ? 30_000 : 9_000),
      }));
      return Promise.resolve(all.filter(({ node }) => (name ?? node) === node));
    },
    hasWork: (name) => Promise.resolve(nodes.get(name)?.hasWork ?? false),
    deleteNode: ({ name }) => Promise.resolve(nodes.delete(name)),
  };

  return {
    api,
    join,
    knock: ({ host }) => Promise.resolve(nodes.get(host)?.answer ?? 'accepted'),
    silence: (...hosts) => {
      for (const host of hosts) join(host, { ...nodes.get(host), isOverdue: true, answer: 'silent' });
    },
    names: () => [...nodes.keys()],
  };
}
