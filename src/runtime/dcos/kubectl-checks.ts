import { CodedError, hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { undeliveredAdviceFor } from '../../protocol/delivered-keys.ts';
import { ask } from '../http/marathon.ts';
import { currentFailureOf, nodeIdsOf, type ShownApp, shownAppSchema } from '../kubernetes/first-node-app.ts';
import {
  explainMissingNode,
  explainUnreachable,
  logCommandOf,
  type NodeApp,
} from '../kubernetes/node-notice.ts';
import { type ControlPlane, findControlPlane } from './control-plane.ts';
import { findStalled } from './dead-hosts.ts';
import { getRaw, type KubectlCall } from './kubectl-call.ts';
import { FIRST_NODES, findUnreachable, type Nodes, parseNodes } from './kubectl-nodes.ts';
import { warnIfAlone } from './lone-control-plane.ts';

/* What `dcos kubectl` does before the user's command, so that it can follow the install at once. */

/** For this long after its install or update, a control plane that has not failed is waited for. */
const START_MS_MAX = 300_000;
const PAUSE_MS = 2_000;
const FIRST_LOOK_MS_MAX = 3_000;
const SECOND_LOOK_MS_MAX = 10_000;

/** `starting` means that it would refuse every pod, because the controllers have not created the default account. */
type State = 'unknown' | 'slow' | 'starting' | 'without-node' | 'with-node';

interface Sighting {
  readonly plane: ControlPlane;
  readonly state: State;
  readonly nodes: Nodes | null;
}

/** Returns the URL of kube-apiserver. Waits for one that is just starting, and says what is amiss. */
export async function prepareKubectl(call: KubectlCall): Promise<string> {
  const { app, clock, warn } = call;
  const deadlineMs = clock.monotonicMs() + START_MS_MAX;
  let shown: ShownApp | null = null;

  for (let round = 0; ; round += 1) {
    const looking = look(call);
    const sighting = await looking.catch((error: unknown) => (hasCode(error, 'no-task') ? null : looking));
    const { plane = null, state = 'unknown' } = sighting ?? {};

    // A slow or failed answer of Marathon does not mean that the start is over, so its last one stands.
    if (state === 'with-node' || state === 'without-node') shown = null;
    else if (mayAskMarathon(sighting)) shown = (await readControlPlane(call)) ?? shown;

    if (shown === null || clock.monotonicMs() >= deadlineMs || !isStarting(shown, sighting, clock)) {
      if (plane?.notice) warn(plane.notice);
      if (shown !== null && (plane === null || plane.state === 'absent')) warnOfFailure(shown, call);
      if (sighting !== null) await warnOfRisks(sighting, call);
      return (await looking).plane.url;
    }

    if (round === 0) warn(`waiting for the control plane ${app} to start`);
    await clock.sleep(PAUSE_MS);
  }
}

/** A Marathon that has just been silent would only delay the user's command. */
function mayAskMarathon(sighting: Sighting | null): boolean {
  return sighting === null || sighting.plane.tasks !== null || sighting.state === 'starting';
}

async function look(call: KubectlCall): Promise<Sighting> {
  const first = await lookWithin(FIRST_LOOK_MS_MAX, call);

  // Its host may have died since it was ready.
  const isDoubtful = first.plane.state === 'ready' && first.state === 'slow';
  return isDoubtful ? await lookWithin(SECOND_LOOK_MS_MAX, call) : first;
}

async function lookWithin(limitMs: number, call: KubectlCall): Promise<Sighting> {
  const plane = await findControlPlane(call);
  if (plane.state === 'absent') return { plane, state: 'unknown', nodes: null };

  const signal = AbortSignal.timeout(limitMs);
  const list = await getRaw(call, plane.url, FIRST_NODES, signal);
  if (list === null) return { plane, state: 'slow', nodes: null };

  const nodes = parseNodes(list.stdout);
  return { plane, state: await stateAt(plane.url, nodes, call, signal), nodes };
}

async function stateAt(
  url: string,
  nodes: Nodes | null,
  call: KubectlCall,
  signal: AbortSignal,
): Promise<State> {
  if (nodes === null) return 'unknown';
  if (nodes.hasReady || nodes.hasMore) return 'with-node';

  const account = await getRaw(call, url, '/api/v1/namespaces/default/serviceaccounts/default', signal);
  if (account === null) return 'slow';

  return account.stderr.includes('(NotFound)') ? 'starting' : 'without-node';
}

async function readControlPlane({ cluster, app }: KubectlCall): Promise<ShownApp | null> {
  return await ask(cluster, app, '', shownAppSchema).then((answer) => answer.app, ignoreExpected);
}

function isStarting(shown: ShownApp, sighting: Sighting | null, clock: Clock): boolean {
  if (shown.instances === 0 || currentFailureOf(shown)) return false;

  const ageMs = clock.wallMs() - Date.parse(shown.versionInfo?.lastConfigChangeAt ?? '');
  const hasAnswered = shown.tasks.some((task) => task.healthCheckResults.some((result) => result?.alive));
  // Marathon's health check passes long before the API is ready, and on a busy agent the first answers are slow.
  const isWarmingUp =
    sighting?.plane.state === 'unready' || ['starting', 'slow'].includes(sighting?.state ?? '');
  return Math.abs(ageMs) < START_MS_MAX && (isWarmingUp || !hasAnswered);
}

function warnOfFailure(shown: ShownApp, { warn }: KubectlCall): void {
  const failure = currentFailureOf(shown);
  if (!failure) return;

  const { host, message, taskId } = failure;
  const advice = [...undeliveredAdviceFor(message), `For its log, run: ${logCommandOf(taskId)}`];
  warn([`The control plane’s last task has ended on ${host}: ${message}`, ...advice].join('\n'));
}

async function warnOfRisks(sighting: Sighting, call: KubectlCall): Promise<void> {
  const { plane, state, nodes } = sighting;
  if (plane.state === 'ready' && plane.tasks !== null) await warnIfAlone(call, plane.tasks);

  const unreachable = nodes === null ? [] : await findUnreachable(call, plane.url, nodes);
  const lacksNode = state === 'starting' || state === 'without-node';
  if (lacksNode && mayAskMarathon(sighting)) await warnOfMissingNode(call, unreachable);

  const left = unreachable.filter((name) => !isDeletedBy(call.words, name));
  if (left.length > 0) call.warn(explainUnreachable(left));
}

function isDeletedBy(words: readonly string[], node: string): boolean {
  const parts = words.flatMap((word) => word.split('/'));

  return parts.includes('delete') && parts.some((part) => /^no(des?)?$/.test(part)) && parts.includes(node);
}

async function warnOfMissingNode(
  { cluster, app, warn }: KubectlCall,
  unreachable: readonly string[],
): Promise<void> {
  const read = (id: string): Promise<readonly NodeApp[]> =>
    ask(cluster, id, '', shownAppSchema).then(
      (answer) => [{ ...answer.app, id }],
      (error: unknown) => (hasCode(error, 'no-app') ? [] : Promise.reject(error)),
    );
  const apps = await Promise.all(nodeIdsOf(app).map(read)).catch(ignoreExpected);
  if (apps === null) return;

  // A version is a time, so this is the successor, if there is one.
  const [node = null] = apps.flat().toSorted((a, b) => b.version.localeCompare(a.version));
  const stalled = await findStalled(node?.tasks ?? [], cluster);
  warn(explainMissingNode(app, node, { unreachable, stalled }));
}

/** The user's command needs no Marathon. */
function ignoreExpected(error: unknown): null {
  if (error instanceof CodedError) return null;
  throw error;
}
