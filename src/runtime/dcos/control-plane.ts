import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { describeError, hasCode } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import {
  appIdOf,
  isRunning,
  isStaging,
  MarathonError,
  type MarathonTask,
  tasksOf,
} from '../http/marathon.ts';
import { chooseControlPlane } from './control-plane-probe.ts';
import { deadHostAdvice, describeStalled, findSilent, findStalled } from './dead-hosts.ts';
import { recall, remember } from './kubectl-cache.ts';
import type { KubectlCall } from './kubectl-call.ts';

/* Finds a living kube-apiserver. Marathon may list a dead one as healthy for minutes, or be on the dead host itself. */

export interface ControlPlane {
  readonly url: string;
  readonly state: 'ready' | 'unready' | 'absent';
  /** The app's tasks, or `null` if Marathon has not answered. */
  readonly tasks: readonly MarathonTask[] | null;
  readonly notice: string | null;
}

/** How long Marathon has to answer before the last known addresses are tried too. */
const MARATHON_HEAD_START_MS = 1_000;
const TOPIC = 'control-planes';

const knownSchema = z.object({
  identity: z.string(),
  urls: z.array(
    z
      .string()
      .regex(/^https:\/\/[\w.-]+:\d+$/)
      .pipe(z.url()),
  ),
});

export async function findControlPlane(call: KubectlCall): Promise<ControlPlane> {
  const listing = tasksOf(call.cluster, call.app);
  const listed = listing.then((tasks) => findListed(call, tasks));
  const known = findKnown(call, listing);

  // Marathon's failure counts only once the known addresses have failed too.
  return await Promise.race([
    listed.catch(async () => (await known) ?? listed),
    known.then((plane) => plane ?? listed),
  ]);
}

async function findListed(call: KubectlCall, tasks: readonly MarathonTask[]): Promise<ControlPlane> {
  const running = tasks.filter(isRunning);
  const [first] = running;
  if (first === undefined) throw await explainNoTask(call, tasks);

  const reply = await chooseControlPlane(call, running.map(urlOf));
  if (reply === null) return await explainAbsence(call, first, tasks);

  // A task that is still staging may be the survivor by the next call.
  const urls = tasks.filter(({ ports }) => ports.length > 0).map(urlOf);
  const known: z.infer<typeof knownSchema> = { identity: reply.identity, urls: urls.toSorted() };
  if (!isDeepStrictEqual(known, await recall(call, TOPIC))) await remember(call, TOPIC, known);

  return { url: reply.url, state: reply.isReady ? 'ready' : 'unready', tasks, notice: null };
}

/** Tasks outlive Marathon. But another Kubernetes may have an old address by now, so the identity must match. */
async function findKnown(call: KubectlCall, listing: Promise<unknown>): Promise<ControlPlane | null> {
  const isMarathonAway = await Promise.race([
    listing.then(() => false, isOutage),
    call.clock.sleep(MARATHON_HEAD_START_MS).then(() => true),
  ]);
  if (!isMarathonAway) return null;

  const { data: known } = knownSchema.safeParse(await recall(call, TOPIC));
  const reply = known === undefined ? null : await chooseControlPlane(call, known.urls, known.identity);
  if (reply === null) return null;

  // A Marathon that is merely slow is not worth a line.
  const notice = await Promise.race([listing, Promise.resolve()]).then(
    () => null,
    (error: unknown) => `using the last known address: ${describeError(error)}`,
  );
  return { url: reply.url, state: reply.isReady ? 'ready' : 'unready', tasks: null, notice };
}

/** The Admin Router also answers 404 for a service that it cannot find. */
const isOutage = (error: unknown): boolean => hasCode(error, 'unreachable', 'unexpected-response', 'no-app');

async function explainNoTask({ app, cluster }: KubectlCall, tasks: readonly MarathonTask[]): Promise<Error> {
  const stalled = await findStalled(tasks, cluster);
  if (stalled.length > 0 && stalled.length === tasks.filter(isStaging).length) {
    return new MarathonError('stalled', `no control plane runs. ${describeStalled(stalled)}`, {
      hint: deadHostAdvice(stalled),
    });
  }

  return new MarathonError('no-task', `Marathon has no running task of ${app}`, {
    hint: `The control plane may still be starting. Try again in a minute, or run dcos marathon debug details ${appIdOf(app)}.`,
  });
}

async function explainAbsence(
  { cluster }: KubectlCall,
  first: MarathonTask,
  tasks: readonly MarathonTask[],
): Promise<ControlPlane> {
  const running = tasks.filter(isRunning);
  const silent = await findSilent([...running, ...tasks.filter(isStaging)], cluster);
  const task = running.find((one) => !silent.includes(one)) ?? first;

  const advice =
    silent.length > 0 ? deadHostAdvice(silent) : `For its log, run: dcos task log ${quote(task.id)} stderr`;
  const notice = `No control plane answers. It may still be starting.\n${advice}`;
  return { url: urlOf(task), state: 'absent', tasks, notice };
}

/** kube-apiserver has the first port of the app. */
const urlOf = ({ host, ports }: MarathonTask): string => `https://${host}:${ports[0]}`;
