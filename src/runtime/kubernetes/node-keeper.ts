import * as z from 'zod';
import { jsonOf, readBody } from '../../base/body.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, HttpRequest, HttpTransport } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { constraintsSchema, hostPatternIn, KEY_LABEL, MarathonError } from '../http/marathon.ts';
import type { AgentRoom } from './agent-room.ts';
import {
  DEFINITION_VARIABLE,
  firstNodeIdOf,
  liveTasksOf,
  type ShownApp,
  searchOf,
  shownAppSchema,
} from './first-node-app.ts';
import { nextNodeApp } from './node-search.ts';

const PAUSE_MS = 2_000;
const TIMEOUT_MS = 4_000;
const ANSWER_BYTES_MAX = 2 ** 22;
/** The list of a large cluster's agents costs its master some work. */
const AGENTS_KEPT_MS = 20_000;

const schedulersSchema = z.object({
  apps: z.array(z.object({ constraints: constraintsSchema.default([]) })),
});

export interface KeeperOptions {
  readonly marathonUrl: string;
  /** The ID of the control plane's app, with its leading slash. */
  readonly appId: string;
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly readAgents: () => Promise<readonly AgentRoom[]>;
  readonly say: (line: string) => void;
}

/** Gives Marathon the app of the first node for as long as it has that of the control plane. */
export class NodeKeeper {
  readonly #options: KeeperOptions;
  readonly #nodeId: string;
  #unplaced: { readonly version: string; readonly sinceMs: number } | null = null;
  #agents: { readonly room: readonly AgentRoom[] | null; readonly atMs: number } | null = null;
  #lastProblem = '';

  constructor(options: KeeperOptions) {
    this.#options = options;
    this.#nodeId = firstNodeIdOf(options.appId);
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

  /** Never rejects. A problem is reported once. */
  async step(): Promise<void> {
    const problem = await this.#reconcile().then(() => '', describeError);
    if (problem !== '' && problem !== this.#lastProblem)
      this.#options.say(`cannot look after the first node: ${problem}`);
    this.#lastProblem = problem;
  }

  async #reconcile(): Promise<void> {
    const { appId, say } = this.#options;
    // The definition comes from Marathon, so that old and new copies agree during an update.
    const controlPlane = await this.#read(appId);
    const node = await this.#read(this.#nodeId);
    if (node !== null && searchOf(node) === null)
      throw new MarathonError('refused', `somebody else has created the app ${this.#nodeId}`);

    const definition = controlPlane?.env[DEFINITION_VARIABLE];
    const isWanted = typeof definition === 'string' && definition !== '';
    if (!isWanted && node !== null) {
      await this.#send('DELETE', `${this.#nodeId}?force=true`);
      say(`removed the app ${this.#nodeId}`);
    }
    if (controlPlane === null) throw new MarathonError('no-app', `Marathon has no app named ${appId}`);
    if (!isWanted) return;

    const app = await nextNodeApp(definition, controlPlane, node, {
      unplacedMs: this.#measureUnplaced(node),
      schedulerHosts: await this.#readSchedulerHosts(),
      readAgents: () => this.#readAgents(),
    });
    if (app === null) return;
    await this.#send('PUT', `${this.#nodeId}?force=true&partialUpdate=false`, JSON.stringify(app));
    say(`asked Marathon to place the app ${this.#nodeId}`);
  }

  #measureUnplaced(node: ShownApp | null): number {
    const nowMs = this.#options.clock.monotonicMs();
    if (node === null || liveTasksOf(node).length > 0) this.#unplaced = null;
    else if (this.#unplaced?.version !== node.version)
      this.#unplaced = { version: node.version, sinceMs: nowMs };

    return nowMs - (this.#unplaced?.sinceMs ?? nowMs);
  }

  async #readAgents(): Promise<readonly AgentRoom[] | null> {
    const { clock, readAgents } = this.#options;
    const atMs = clock.monotonicMs();
    if (this.#agents === null || atMs - this.#agents.atMs >= AGENTS_KEPT_MS)
      this.#agents = { room: await readAgents().catch(() => null), atMs };

    return this.#agents.room;
  }

  /** Those of other clusters count too. */
  async #readSchedulerHosts(): Promise<readonly string[]> {
    const { apps = [] } = (await this.#get(`?label=${KEY_LABEL}`, schedulersSchema)) ?? {};
    return apps.map(({ constraints }) => hostPatternIn(constraints));
  }

  async #read(id: string): Promise<ShownApp | null> {
    return (await this.#get(id, shownAppSchema))?.app ?? null;
  }

  async #get<T>(target: string, schema: z.ZodType<T>): Promise<T | null> {
    const text = await this.#send('GET', target);
    if (text === null) return null;

    const { data } = schema.safeParse(jsonOf(text));
    if (data !== undefined) return data;
    throw new MarathonError('unexpected-response', `Marathon’s answer is no app: ${responseExcerpt(text)}`);
  }

  /** Returns `null` if Marathon has no such app. */
  async #send(method: HttpRequest['method'], target: string, body?: string): Promise<string | null> {
    const { marathonUrl, transport } = this.#options;
    const response = await transport.request({
      method,
      url: `${marathonUrl.replace(/\/+$/, '')}/v2/apps${target}`,
      headers: { accept: 'application/json', 'content-type': 'application/json' },
      body,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const { text } = await readBody(response.body, ANSWER_BYTES_MAX);

    if (response.status < 300) return text;
    if (response.status === 404 && method !== 'PUT') return null;
    throw new MarathonError(
      'unexpected-response',
      `Marathon responded with status ${response.status}: ${responseExcerpt(text)}`,
    );
  }
}
