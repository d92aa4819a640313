import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { askDcos, type DcosCluster, notLoggedIn } from './admin-router.ts';
import { createHttpTransport } from './http-transport.ts';

/** `dcos kubectl` cannot find the Kubernetes control plane. */
class MarathonError extends CodedError<
  'unreachable' | 'refused' | 'no-app' | 'no-task' | 'unexpected-response'
> {}

const PROBE_TIMEOUT_MS = 5_000;

const tasksSchema = z.object({
  tasks: z.array(z.object({ state: z.string(), host: z.string(), ports: z.array(z.int()).default([]) })),
});

/** Returns the URL of kube-apiserver, which has the first port of the Marathon app. Prefers a copy that is ready. */
export async function findControlPlane(cluster: DcosCluster, app: string): Promise<string> {
  const urls = (await tasksOf(cluster, app)).flatMap(({ state, host, ports: [port] }) =>
    state === 'TASK_RUNNING' && port !== undefined ? [`https://${host}:${port}`] : [],
  );
  const [first] = urls;
  if (first === undefined) {
    throw new MarathonError('no-task', `Marathon has no running task of ${app}`, {
      hint: `The control plane may still be starting. Try again in a minute, or run dcos marathon debug details ${app}.`,
    });
  }
  // Marathon lists the task of a dead agent as running for more than a minute.
  return urls.length === 1 ? first : await Promise.any(urls.map(whenReady)).catch(() => first);
}

/** This request carries no credentials. kubectl verifies the certificate. */
async function whenReady(url: string): Promise<string> {
  const { status } = await createHttpTransport({ isInsecure: true }).request({
    method: 'GET',
    url: `${url}/readyz`,
    headers: {},
    signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
  });
  // Without anonymous access, kube-apiserver answers 401.
  if (status >= 500) throw new Error(`${url} is not ready`);
  return url;
}

async function tasksOf(cluster: DcosCluster, app: string): Promise<z.infer<typeof tasksSchema>['tasks']> {
  const id = app.replace(/^\//, '').split('/').map(encodeURIComponent).join('/');
  const { status, text } = await askDcos(
    cluster,
    { method: 'GET', path: `/service/marathon/v2/apps/${id}/tasks`, headers: { accept: 'application/json' } },
    ({ reason, cause, hint }) =>
      new MarathonError('unreachable', `cannot reach Marathon at ${cluster.url}: ${reason}`, { cause, hint }),
  );
  const answer = tasksSchema.safeParse(jsonOf(text));
  if (status === 200 && answer.success) return answer.data.tasks;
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
    { hint: 'Check that core.dcos_url is the cluster’s https:// URL.' },
  );
}
