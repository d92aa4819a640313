import * as z from 'zod';
import type { Clock } from '../../base/ports.ts';
import { isRunning, type MarathonTask } from '../http/marathon.ts';
import { liveTasksOf, type ShownApp, shownAppSchema } from './first-node-app.ts';
import type { JsonApi } from './json-api.ts';
import { reportingOnce } from './node-world.ts';

/*
 * If its strategy lets Marathon stop an old task first, it takes any, and counts those of dead hosts and those without a
 * place as running. So the strategy lets it stop none, and an old control plane gives its place up when that is safe.
 */

const PAUSE_MS = 3_000;
/** Far longer than an election in etcd, during which no control plane is ready. */
export const UNREADY_MS = 60_000;

const deploymentsSchema = z.array(
  z.object({ currentActions: z.array(z.object({ action: z.string(), app: z.string().nullish() })) }),
);

export interface HandOverOptions {
  readonly marathon: JsonApi;
  /** The ID of the control plane's app, with its leading slash. */
  readonly appId: string;
  readonly taskId: string;
  /** Asks the task's kube-apiserver. */
  readonly isReady: (task: MarathonTask) => Promise<boolean>;
  readonly clock: Clock;
  readonly say: (line: string) => void;
}

/** Has Marathon stop this control plane during an update, once the others serve without it. */
export class HandOver {
  readonly #options: HandOverOptions;
  #unreadySinceMs: number | null = null;
  readonly step: () => Promise<void>;

  constructor(options: HandOverOptions) {
    this.#options = options;
    this.step = reportingOnce(
      () => this.#consider(),
      (problem) => options.say(`cannot look for an update: ${problem}`),
    );
  }

  /** It may be ended at any moment. */
  async run(): Promise<never> {
    for (;;) {
      await this.#options.clock.sleep(PAUSE_MS);
      await this.step();
    }
  }

  async #consider(): Promise<void> {
    const { marathon, appId, taskId, isReady, say } = this.#options;
    const { app } = (await marathon('GET', `/v2/apps${appId}`, shownAppSchema)) ?? {};
    const own = app && nextToGo(app);
    if (own?.id !== taskId || app === undefined || !(await this.#isUpdating())) {
      this.#unreadySinceMs = null;
      return;
    }

    // The update may be what mends a control plane that serves nobody.
    const isUseless = this.#measureUnready(await isReady(own)) >= UNREADY_MS;
    if (!isUseless && !(await this.#doOthersServe(app))) return;

    say('making room for the update');
    await marathon('DELETE', `/v2/apps${appId}/tasks/${encodeURIComponent(taskId)}`, z.object({}));
  }

  /** Scaling gives the app a new version too, but replaces no task. */
  async #isUpdating(): Promise<boolean> {
    const { marathon, appId } = this.#options;
    const deployments = (await marathon('GET', '/v2/deployments', deploymentsSchema)) ?? [];

    const actions = deployments.flatMap(({ currentActions }) => currentActions);
    return actions.some(({ action, app }) => action === 'RestartApplication' && app === appId);
  }

  #measureUnready(isReady: boolean): number {
    const nowMs = this.#options.clock.monotonicMs();
    this.#unreadySinceMs = isReady ? null : (this.#unreadySinceMs ?? nowMs);

    return nowMs - (this.#unreadySinceMs ?? nowMs);
  }

  /** Marathon stops an old task for each new one that passes its health check, so none may still be starting. */
  async #doOthersServe(app: ShownApp): Promise<boolean> {
    const { taskId, isReady } = this.#options;
    const others = liveTasksOf(app).filter(({ id }) => id !== taskId);

    const answers = await Promise.all(others.map(async (task) => isRunning(task) && (await isReady(task))));
    const isStarting = others.some(({ version }, at) => version === app.version && !answers[at]);
    return !isStarting && answers.filter(Boolean).length >= Math.max(app.instances - 1, 1);
  }
}

/** All control planes name the same task, so two never leave at once. */
function nextToGo({ tasks, version, upgradeStrategy }: ShownApp): MarathonTask | undefined {
  if (upgradeStrategy?.minimumHealthCapacity !== 1) return undefined;

  const old = tasks.filter((task) => isRunning(task) && task.version !== version);
  return old.toSorted((a, b) => (a.id < b.id ? -1 : 1))[0];
}
