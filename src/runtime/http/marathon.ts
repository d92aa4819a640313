import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { quote } from '../../base/shell-quote.ts';
import { askDcos, type DcosCluster, hintForStatus, notLoggedIn } from './admin-router.ts';
import { createHttpTransport } from './http-transport.ts';

/** Marathon cannot tell where an app runs. */
export class MarathonError extends CodedError<
  | 'unreachable'
  /** The Admin Router's certificate is not trusted. */
  | 'untrusted'
  | 'refused'
  | 'no-app'
  | 'no-task'
  /** Each task that could serve is staging on a silent host. */
  | 'stalled'
  | 'unexpected-response'
> {}

const TIMEOUT_MS = 10_000;
const PROBE_TIMEOUT_MS = 5_000;

export const tasksSchema = z.object({
  tasks: z.array(
    z.object({
      id: z.string().default('TASK_ID'),
      state: z.string(),
      host: z.string(),
      slaveId: z.string().optional(),
      ports: z.array(z.int()).default([]),
      startedAt: z.string().nullish(),
      version: z.string().optional(),
    }),
  ),
});
export type MarathonTask = z.infer<typeof tasksSchema>['tasks'][number];

export const appSchema = z.object({
  app: tasksSchema.extend({
    env: z.record(z.string(), z.unknown()).optional(),
    user: z.string().nullish(),
    instances: z.int().default(1),
    version: z.string().optional(),
    versionInfo: z.object({ lastConfigChangeAt: z.string().optional() }).nullish(),
    lastTaskFailure: z
      .object({
        taskId: z.string(),
        host: z.string().optional(),
        state: z.string().optional(),
        message: z.string().default(''),
        version: z.string().optional(),
      })
      .nullish(),
  }),
});
export type MarathonApp = z.infer<typeof appSchema>['app'];

/** The label of a scheduler's app that holds the fingerprint of its order key. */
export const KEY_LABEL = 'ETCD_MESOS_ORDER_KEY';

export const constraintsSchema = z.array(z.array(z.string()));

export const isHostRule = ([field, operator]: readonly string[]): boolean =>
  field === 'hostname' && operator === 'LIKE';

/** Returns the pattern of the agents that may run an app. An empty one stands for all. */
export const hostPatternIn = (constraints: readonly (readonly string[])[]): string =>
  constraints.find(isHostRule)?.[2] ?? '';

export const appsSchema = z.object({
  apps: z.array(appSchema.shape.app.pick({ env: true, instances: true }).extend({ id: z.string() })),
});
export type ListedApp = z.infer<typeof appsSchema>['apps'][number];

/** Lists the apps that the user may see. */
export async function listApps(cluster: DcosCluster): Promise<readonly ListedApp[]> {
  return (await ask(cluster, '', '', appsSchema)).apps;
}

export async function tasksOf(cluster: DcosCluster, app: string): Promise<readonly MarathonTask[]> {
  return (await ask(cluster, app, '/tasks', tasksSchema)).tasks;
}

export async function appOf(cluster: DcosCluster, app: string): Promise<MarathonApp> {
  return (await ask(cluster, app, '', appSchema)).app;
}

/** Marathon also says this of the task of a dead host, until Mesos gives that host up. */
export const isRunning = ({ state, ports }: MarathonTask): boolean =>
  state === 'TASK_RUNNING' && ports.length > 0;

export const isStaging = ({ state, ports }: MarathonTask): boolean =>
  (state === 'TASK_STAGING' || state === 'TASK_STARTING') && ports.length > 0;

/** `dcos marathon debug` finds an app only by its ID with the leading slash. */
export const appIdOf = (name: string): string => quote(name.replace(/^\/?/, '/'));

/** Asks a task directly, without credentials. Returns the status, or `null` if there is no response. */
export async function probe(url: string): Promise<number | null> {
  const transport = createHttpTransport({ isInsecure: true });
  const request = { method: 'GET', url, headers: {}, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) } as const;
  const response = await transport.request(request).catch(() => null);
  await transport.close();
  return response?.status ?? null;
}

export async function ask<T>(
  cluster: DcosCluster,
  app: string,
  part: string,
  schema: z.ZodType<T>,
): Promise<T> {
  const id = app.replace(/^\//, '').split('/').map(encodeURIComponent).join('/');
  const { status, text } = await askDcos(
    cluster,
    {
      method: 'GET',
      path: `/service/marathon/v2/apps${id === '' ? '' : '/'}${id}${part}`,
      headers: { accept: 'application/json' },
      timeoutMs: TIMEOUT_MS,
    },
    ({ reason, cause, hint, mayHaveArrived }) => {
      const message = `cannot reach Marathon at ${cluster.url}: ${reason}`;
      return mayHaveArrived
        ? new MarathonError('unreachable', message, { cause, hint })
        : new MarathonError('untrusted', message, { cause, hint });
    },
  );
  const answer = schema.safeParse(jsonOf(text));
  if (status === 200 && answer.success) return answer.data;
  if (status === 401) throw notLoggedIn();
  if (status === 403) {
    throw new MarathonError('refused', `DC/OS does not let you read the Marathon app ${app}`, {
      hint: 'Ask an administrator for the permission "dcos:adminrouter:service:marathon full", and for access to the app.',
    });
  }
  if (status === 404) {
    throw new MarathonError('no-app', `Marathon has no app named ${app}`, {
      hint: 'Install the package kubernetes. If its app has another name, run dcos config set kubectl.service_name NAME.',
    });
  }
  throw new MarathonError(
    'unexpected-response',
    `Marathon responded with status ${status}: ${responseExcerpt(text)}`,
    { hint: hintForStatus(status) },
  );
}
