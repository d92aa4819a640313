import { readFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import path from 'node:path';
import * as z from 'zod';
import { createHttpTransport } from '../http/http-transport.ts';
import type { Door } from '../http/knock.ts';
import { createJsonApi } from './json-api.ts';
import { conditionsSchema, readinessOf } from './node-readiness.ts';

/* What a control plane asks its own kube-apiserver about nodes. */

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
/** `node.sh` sets both. */
const TASK_ANNOTATION = 'mesos.apache.org/task-id';
const AGENT_ANNOTATION = 'mesos.apache.org/agent-id';

export interface KubeNode {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** The Mesos task that runs the node, or `null` if it has named none. */
  readonly taskId: string | null;
  readonly agentId: string | null;
  readonly isReady: boolean;
  readonly kubelet: Door;
}

export interface Heartbeat {
  readonly node: string;
  /** By the node's clock. */
  readonly atMs: number;
}

export interface KubeApi {
  readNode(name: string): Promise<KubeNode | null>;
  /** Returns the last heartbeat of this node, or of each. */
  readHeartbeats(node?: string): Promise<readonly Heartbeat[]>;
  /** Whether the node runs anything that would not be on the next node too. */
  hasWork(node: string): Promise<boolean>;
  /** Returns `false` if the Node has changed since it was read. */
  deleteNode(node: KubeNode): Promise<boolean>;
}

const nodeSchema = z.object({
  metadata: z.object({
    name: z.string(),
    uid: z.string(),
    resourceVersion: z.string(),
    annotations: z.record(z.string(), z.string()).default({}),
  }),
  status: z.object({
    conditions: conditionsSchema,
    addresses: z.array(z.object({ type: z.string(), address: z.string() })).default([]),
    daemonEndpoints: z.object({ kubeletEndpoint: z.object({ Port: z.int() }) }),
  }),
});

const leasesSchema = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string() }),
      spec: z.object({ renewTime: z.string().default('') }),
    }),
  ),
});

const podsSchema = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ ownerReferences: z.array(z.object({ kind: z.string() })).default([]) }),
    }),
  ),
});

/** @param secrets the directory with ca.crt and apiserver.pem */
export async function openKubeApi(
  url: string,
  secrets: string,
): Promise<KubeApi & { close(): Promise<void> }> {
  const ca = await readFile(path.join(secrets, 'ca.crt'));
  const pem = await readFile(path.join(secrets, 'apiserver.pem'));
  const transport = createHttpTransport({
    secureAgent: (pool) => new Agent({ ...pool, ca, cert: pem, key: pem }),
  });

  const send = createJsonApi('kube-apiserver', url, transport);
  const nodePathOf = (name: string): string => `/api/v1/nodes/${encodeURIComponent(name)}`;
  const queryOf = (...fields: readonly string[]): string =>
    `?fieldSelector=${encodeURIComponent(fields.join())}`;

  return {
    readNode: async (name) => {
      const node = await send('GET', nodePathOf(name), nodeSchema);
      return node && kubeNodeOf(node);
    },
    readHeartbeats: async (node) => {
      const query = node === undefined ? '' : queryOf(`metadata.name=${node}`);
      const { items = [] } = (await send('GET', `${LEASES}${query}`, leasesSchema)) ?? {};
      return items.map(({ metadata, spec }) => ({ node: metadata.name, atMs: Date.parse(spec.renewTime) }));
    },
    hasWork: async (node) => {
      const query = queryOf(`spec.nodeName=${node}`, 'status.phase!=Succeeded', 'status.phase!=Failed');
      const { items = [] } = (await send('GET', `/api/v1/pods${query}`, podsSchema)) ?? {};
      return items.some(({ metadata }) => !metadata.ownerReferences.some(({ kind }) => kind === 'DaemonSet'));
    },
    deleteNode: async ({ name, uid, resourceVersion }) =>
      (await send('DELETE', nodePathOf(name), z.object({}), { preconditions: { uid, resourceVersion } })) !==
      null,
    close: () => transport.close(),
  };
}

function kubeNodeOf({ metadata, status }: z.infer<typeof nodeSchema>): KubeNode {
  const { annotations, ...identity } = metadata;
  const host = status.addresses.find(({ type }) => type === 'InternalIP')?.address ?? identity.name;

  return {
    ...identity,
    taskId: annotations[TASK_ANNOTATION] || null,
    agentId: annotations[AGENT_ANNOTATION] || null,
    isReady: readinessOf(status.conditions) === 'True',
    kubelet: { host, port: status.daemonEndpoints.kubeletEndpoint.Port },
  };
}
