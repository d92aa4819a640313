import * as z from 'zod';
import { constraintsSchema, hostPatternIn, KEY_LABEL, MarathonError } from '../http/marathon.ts';
import {
  DEFINITION_VARIABLE,
  liveTasksOf,
  nodeIdsOf,
  type ShownApp,
  searchOf,
  shownAppSchema,
} from './first-node-app.ts';
import { fits } from './free-room.ts';
import type { JsonApi } from './json-api.ts';
import type { AgentRoom } from './master-questions.ts';
import { nextNodeApp } from './node-search.ts';
import { homeOf, isAwaitedAt, isIdle, type Standing, standingOf } from './node-succession.ts';
import { type NodeWorld, reportingOnce } from './node-world.ts';

const PAUSE_MS = 2_000;
const KNOCKS_MAX = 500;

const schedulersSchema = z.object({
  apps: z.array(z.object({ constraints: constraintsSchema.default([]) })),
});

export interface KeeperOptions extends NodeWorld {
  readonly marathon: JsonApi;
  /** The ID of the control plane's app, with its leading slash. */
  readonly appId: string;
}

/** One of the node's two apps. */
interface Slot {
  readonly id: string;
  readonly app: ShownApp | null;
  readonly standing: Standing;
  readonly home: string | null;
  /** Without kube-apiserver, nothing is known that would add, move or remove a node. */
  readonly isKnown: boolean;
}

/** Gives Marathon the app of the first node, or of its successor, for as long as it has that of the control plane. */
export class NodeKeeper {
  readonly #options: KeeperOptions;
  readonly step: () => Promise<void>;
  readonly #unplaced = new Map<string, { readonly version: string; readonly sinceMs: number }>();

  constructor(options: KeeperOptions) {
    this.#options = options;
    this.step = reportingOnce(
      () => this.#reconcile(),
      (problem) => options.say(`cannot look after the first node: ${problem}`),
    );
  }

  /** An uninstall ends the control plane's task, so the last step begins after the signal. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.step();
      await this.#options.clock.sleep(PAUSE_MS, signal);
    }

    // Marathon may send its kill a moment before it stops showing the app.
    await this.#options.clock.sleep(PAUSE_MS);
    await this.step();
  }

  async #reconcile(): Promise<void> {
    const { appId } = this.#options;
    const [firstId, nextId] = nodeIdsOf(appId);
    // The definition comes from Marathon, so that old and new copies agree during an update.
    const controlPlane = await this.#read(appId);
    const [first, next] = await Promise.all([this.#readSlot(firstId), this.#readSlot(nextId)]);

    const definition = controlPlane?.env[DEFINITION_VARIABLE];
    const isWanted = typeof definition === 'string' && definition !== '';
    if (!isWanted) await Promise.all([first, next].map((slot) => this.#remove(slot)));
    if (controlPlane === null) throw new MarathonError('no-app', `Marathon has no app named ${appId}`);
    if (!isWanted) return;

    const [preferred, other] = next.home === null ? [first, next] : [next, first];
    if (await this.#isSpare(other, preferred)) return await this.#remove(other);
    if (await this.#isSpare(preferred, other)) return await this.#remove(preferred);

    if (first.app !== null || next.app === null || next.standing === 'silent')
      await this.#place(first, next, definition, controlPlane);
    if (next.app !== null || first.standing === 'silent')
      await this.#place(next, first, definition, controlPlane);
  }

  async #readSlot(id: string): Promise<Slot> {
    const app = await this.#read(id);
    if (app !== null && searchOf(app) === null)
      throw new MarathonError('refused', `somebody else has created the app ${id}`);

    try {
      const [standing, home] = await Promise.all([
        standingOf(app, this.#options),
        homeOf(app, this.#options),
      ]);
      return { id, app, standing, home, isKnown: true };
    } catch {
      return { id, app, standing: 'absent', home: null, isKnown: false };
    }
  }

  /** Marathon could not end a silent task. */
  async #isSpare(slot: Slot, other: Slot): Promise<boolean> {
    const { app, standing, isKnown } = slot;
    if (app === null || !isKnown || standing === 'silent' || other.standing !== 'serving') return false;

    return await isIdle(app, slot, this.#options);
  }

  async #remove({ id, app }: Slot): Promise<void> {
    if (app === null) return;

    await this.#options.marathon('DELETE', `/v2/apps${id}?force=true`, z.object({}));
    this.#options.say(`removed the app ${id}`);
  }

  async #place(slot: Slot, other: Slot, definition: string, controlPlane: ShownApp): Promise<void> {
    const { id } = slot;
    const isPlaced = slot.app !== null && liveTasksOf(slot.app).length > 0;
    const predecessor = other.standing === 'silent' && !isPlaced ? other.app : null;

    const app = await nextNodeApp(definition, controlPlane, slot.app, {
      id,
      unplacedMs: this.#measureUnplaced(id, isPlaced ? undefined : slot.app?.version),
      schedulerHosts: await this.#readSchedulerHosts(),
      silentHosts: predecessor === null ? [] : await this.#findSilentHosts(predecessor),
      home: await this.#findAwaitingHost(slot),
      readAgents: () => this.#readAgents(),
    });
    if (app === null) return;

    await this.#options.marathon('PUT', `/v2/apps${id}?force=true&partialUpdate=false`, z.object({}), app);
    this.#options.say(
      `asked Marathon to place the app ${id}${predecessor ? `, because ${other.id} is silent` : ''}`,
    );
  }

  async #findAwaitingHost({ app, home }: Slot): Promise<string | null> {
    if (app === null || home === null) return null;

    return (await isAwaitedAt(home, app, this.#options)) ? home : null;
  }

  /** @param version that of the app, if it has no task */
  #measureUnplaced(id: string, version: string | undefined): number {
    const nowMs = this.#options.clock.monotonicMs();
    if (version === undefined) this.#unplaced.delete(id);
    else if (this.#unplaced.get(id)?.version !== version) this.#unplaced.set(id, { version, sinceMs: nowMs });

    return nowMs - (this.#unplaced.get(id)?.sinceMs ?? nowMs);
  }

  /** Hosts often die together, and a task that is sent to one of them stages until Mesos gives it up. */
  async #findSilentHosts(predecessor: ShownApp): Promise<readonly string[]> {
    const agents = (await this.#readAgents()) ?? [];
    const roomy = agents.filter((agent) => fits(agent, predecessor));
    const taken = liveTasksOf(predecessor).map(({ host }) => host);
    const places = roomy.filter(({ host }) => !taken.includes(host)).slice(0, KNOCKS_MAX);

    const answers = await Promise.all(
      places.map(async ({ door }) => door && (await this.#options.knock(door))),
    );
    const silent = places.filter((_, at) => answers[at] === 'silent').map(({ host }) => host);

    // A firewall looks the same, and must not leave the successor without a place.
    return [...taken, ...(silent.length < places.length ? silent : [])].toSorted();
  }

  async #readAgents(): Promise<readonly AgentRoom[] | null> {
    return await this.#options.master.readAgents().catch(() => null);
  }

  /** Those of other clusters count too. */
  async #readSchedulerHosts(): Promise<readonly string[]> {
    const { apps = [] } =
      (await this.#options.marathon('GET', `/v2/apps?label=${KEY_LABEL}`, schedulersSchema)) ?? {};
    return apps.map(({ constraints }) => hostPatternIn(constraints));
  }

  async #read(id: string): Promise<ShownApp | null> {
    return (await this.#options.marathon('GET', `/v2/apps${id}`, shownAppSchema))?.app ?? null;
  }
}
