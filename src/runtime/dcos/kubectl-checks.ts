import { execFile } from 'node:child_process';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { CodedError, hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { undeliveredAdviceFor } from '../../protocol/delivered-keys.ts';
import type { DcosCluster } from '../http/admin-router.ts';
import { ask } from '../http/marathon.ts';
import {
  currentFailureOf,
  firstNodeIdOf,
  type ShownApp,
  shownAppSchema,
} from '../kubernetes/first-node-app.ts';
import { explainMissingNode, logCommandOf } from '../kubernetes/node-notice.ts';
import { findControlPlane } from './control-plane.ts';

/* What `dcos kubectl` does before the user's command, so that it can follow the install at once. */

/** For this long after its install or update, a control plane that has not failed is waited for. */
const START_MS_MAX = 300_000;
const PAUSE_MS = 2_000;
const KUBECTL_MS_MAX = 10_000;

export interface KubectlCall {
  readonly cluster: DcosCluster;
  /** The ID of the control plane's app. */
  readonly app: string;
  /** The path of the real kubectl. */
  readonly kubectl: string;
  readonly clock: Clock;
  readonly warn: (notice: string) => void;
}

/** `starting` means that it would refuse every pod, because the controllers have not created the default account. */
type State = 'unknown' | 'starting' | 'without-node' | 'with-node';

const nodesSchema = z.object({
  metadata: z.object({ continue: z.string().optional() }),
  items: z.array(
    z.object({
      status: z.object({
        conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
      }),
    }),
  ),
});

/** Returns the URL of kube-apiserver. Waits for one that is just starting, and says why if no node is ready. */
export async function prepareKubectl(call: KubectlCall): Promise<string> {
  const { cluster, app, clock, warn } = call;
  const deadlineMs = clock.monotonicMs() + START_MS_MAX;

  for (let round = 0; ; round += 1) {
    const notices: string[] = [];
    const finding = findControlPlane(cluster, app, (notice) => notices.push(notice));
    const url = await finding.catch((error: unknown) => (hasCode(error, 'no-task') ? null : finding));
    const state = url === null ? 'unknown' : await stateAt(url, call);

    const isServing = state === 'with-node' || state === 'without-node';
    const shown = isServing ? null : await readControlPlane(call);

    if (shown === null || clock.monotonicMs() >= deadlineMs || !isStarting(shown, state, clock)) {
      for (const notice of notices) warn(notice);
      if (shown !== null && (url === null || notices.length > 0)) warnOfFailure(shown, call);
      if (state === 'starting' || state === 'without-node') await warnOfMissingNode(call);
      return await finding;
    }

    if (round === 0) warn(`waiting for the control plane ${app} to start`);
    await clock.sleep(PAUSE_MS);
  }
}

async function stateAt(url: string, { kubectl }: KubectlCall): Promise<State> {
  const get = (path: string): Promise<{ readonly stdout: string; readonly stderr: string }> =>
    new Promise((resolve) => {
      const args = ['get', `--raw=${path}`, `--server=${url}`, '--tls-server-name=kubernetes'];
      const limits = { timeout: KUBECTL_MS_MAX, maxBuffer: 2 ** 24 };
      execFile(kubectl, args, limits, (_error, stdout, stderr) => resolve({ stdout, stderr })).stdin?.end();
    });

  const { data: nodes } = nodesSchema.safeParse(jsonOf((await get('/api/v1/nodes?limit=10')).stdout));
  if (nodes === undefined) return 'unknown';

  const conditions = nodes.items.flatMap(({ status }) => status.conditions);
  const isReady = conditions.some(({ type, status }) => type === 'Ready' && status === 'True');
  if (isReady || nodes.metadata.continue) return 'with-node';

  const { stderr } = await get('/api/v1/namespaces/default/serviceaccounts/default');
  return stderr.includes('(NotFound)') ? 'starting' : 'without-node';
}

async function readControlPlane({ cluster, app }: KubectlCall): Promise<ShownApp | null> {
  return await ask(cluster, app, '', shownAppSchema).then((answer) => answer.app, ignoreExpected);
}

function isStarting(shown: ShownApp, state: State, clock: Clock): boolean {
  if (shown.instances === 0 || currentFailureOf(shown)) return false;

  const ageMs = clock.wallMs() - Date.parse(shown.versionInfo?.lastConfigChangeAt ?? '');
  const hasAnswered = shown.tasks.some((task) => task.healthCheckResults.some((result) => result?.alive));
  return Math.abs(ageMs) < START_MS_MAX && (state === 'starting' || !hasAnswered);
}

function warnOfFailure(shown: ShownApp, { warn }: KubectlCall): void {
  const failure = currentFailureOf(shown);
  if (!failure) return;

  const { host, message, taskId } = failure;
  const advice = [...undeliveredAdviceFor(message), `For its log, run: ${logCommandOf(taskId)}`];
  warn([`The control plane’s last task has ended on ${host}: ${message}`, ...advice].join('\n'));
}

async function warnOfMissingNode({ cluster, app, warn }: KubectlCall): Promise<void> {
  try {
    const { app: node } = await ask(cluster, firstNodeIdOf(app), '', shownAppSchema);
    warn(explainMissingNode(app, node));
  } catch (error) {
    if (hasCode(error, 'no-app')) warn(explainMissingNode(app, null));
    else ignoreExpected(error);
  }
}

/** The user's command needs no Marathon. */
function ignoreExpected(error: unknown): null {
  if (error instanceof CodedError) return null;
  throw error;
}
