import { readFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import path from 'node:path';
import * as z from 'zod';
import { jsonOf, readBody } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import type { HttpRequest } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import type { Door } from '../http/knock.ts';

/* What a control plane asks its own kube-apiserver about nodes. */

const TIMEOUT_MS = 4_000;
/** The Leases of Kubernetes' largest cluster have 5 MB. */
const ANSWER_BYTES_MAX = 2 ** 25;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
/** `node.sh` sets it. */
const TASK_ANNOTATION = 'mesos.apache.org/task-id';

class KubeApiError extends CodedError<'unexpected-response'> {}

export interface KubeNode {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** The Mesos task that runs the node, or `null` if it has named none. */
  readonly taskId: string | null;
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
    conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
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

  /** Returns `null` if the object is missing, or has changed. */
  const send = async <T>(
    method: HttpRequest['method'],
    target: string,
    schema: z.ZodType<T>,
    body?: object,
  ): Promise<T | null> => {
    const response = await transport.request({
      method,
      url: `${url}${target}`,
      headers: { accept: 'application/json', 'content-type': 'application/json' },
      body: body && JSON.stringify(body),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const { text } = await readBody(response.body, ANSWER_BYTES_MAX);
    if (response.status === 404 || response.status === 409) return null;

    const { data } = schema.safeParse(jsonOf(text));
    if (response.status < 300 && data !== undefined) return data;
    throw new KubeApiError(
      'unexpected-response',
      `kube-apiserver responded with status ${response.status}: ${responseExcerpt(text)}`,
    );
  };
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
    isReady: status.conditions.some((condition) => condition.type === 'Ready' && condition.status === 'True'),
    kubelet: { host, port: status.daemonEndpoints.kubeletEndpoint.Port },
  };
}
