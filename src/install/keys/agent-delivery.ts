import { existsSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { MINUTE_MS } from '../../base/duration.ts';
import { readJson } from '../../runtime/scheduler/config-file.ts';
import { jsonText, SetupError } from '../setup/setup.ts';
import { say } from '../start/programs.ts';
import { removeStep, writeStep } from '../start/steps.ts';
import { deliveryScriptOf, handOverScriptOf, packCommandOf, SHARED_NOTE } from './agent-scripts.ts';
import { answersOverSsh, hostOf, runOnAgent } from './agents.ts';
import type { AgentKeys } from './key-sets.ts';
import { noteReceiver } from './receivers.ts';

/* Brings one app's keys to its agents, and later takes them from their former owner. */

const DELIVERY_MS_MAX = MINUTE_MS;
/** An archive has many files. */
const HAND_OVER_MS_MAX = 15 * MINUTE_MS;

/** For each app, the agents on which a hand-over is due. It exists only while there are any. */
const DUE_FILE = 'hand-over.json';
const dueSchema = z.record(z.string(), z.array(z.string()).readonly());

export interface Delivery {
  readonly directory: string;
  readonly agents: readonly string[];
  /** Whether the app gets another user, so that the backups need a hand-over even where no keys do. */
  readonly changesUser?: boolean;
  readonly timeoutMs?: number | undefined;
}

/** Returns the agents that may run the app. Marathon's pattern must match the whole name. */
export function agentsFor({ hostPattern }: AgentKeys, agents: readonly string[]): readonly string[] {
  const pattern = new RegExp(`^(?:${hostPattern || '.*'})$`);
  return agents.filter((agent) => pattern.test(hostOf(agent)));
}

/** Tries each agent that may run the app, and returns those that have failed. */
export async function deliverToAgents(set: AgentKeys, delivery: Delivery): Promise<readonly string[]> {
  const { directory, changesUser = false, timeoutMs = DELIVERY_MS_MAX } = delivery;
  const job = { script: deliveryScriptOf(set), input: packCommandOf(set), timeoutMs };

  const failed: string[] = [];
  for (const agent of agentsFor(set, delivery.agents)) {
    say(`+ deliver the keys of ${set.app} to ${agent}`);
    const printed = await runOnAgent(agent, job);

    if (printed === null) {
      failed.push(agent);
      continue;
    }

    await noteReceiver(directory, agent);
    if (changesUser || printed.includes(SHARED_NOTE))
      await saveDue(directory, set, [...(await dueAgentsOf(directory, set)), agent]);
  }
  return failed;
}

/** Call it only once the app runs as the keys' new user. An agent that fails stays due, and holds nothing else up. */
export async function handOver(directory: string, set: AgentKeys): Promise<void> {
  const job = { script: handOverScriptOf(set), timeoutMs: HAND_OVER_MS_MAX };

  const failed: string[] = [];
  for (const agent of await dueAgentsOf(directory, set)) {
    const isDone = (await answersOverSsh(agent)) && (await runOnAgent(agent, job)) !== null;
    if (!isDone) failed.push(agent);
  }

  await saveDue(directory, set, failed);
  if (failed.length === 0) return;
  say(
    `warning: the former user of ${set.app} can still read its keys on ${failed.join(', ')}. Repeat your command. ` +
      `If an agent is gone for good, remove it from ${path.join(directory, DUE_FILE)}.`,
  );
}

export async function dueAgentsOf(directory: string, { app }: AgentKeys): Promise<readonly string[]> {
  return (await readDue(directory))[app] ?? [];
}

async function readDue(directory: string): Promise<z.infer<typeof dueSchema>> {
  const file = path.join(directory, DUE_FILE);
  if (!existsSync(file)) return {};

  const { data } = dueSchema.safeParse(await readJson(file));
  if (data !== undefined) return data;
  throw new SetupError('directory-incomplete', `${file} is damaged`, {
    hint: 'Remove it, and deliver the keys again.',
  });
}

async function saveDue(directory: string, { app }: AgentKeys, agents: readonly string[]): Promise<void> {
  const file = path.join(directory, DUE_FILE);
  const all = { ...(await readDue(directory)), [app]: [...new Set(agents)] };
  const due = Object.entries(all).filter(([, own]) => own.length > 0);

  await (due.length === 0 ? removeStep(file) : writeStep(file, jsonText(Object.fromEntries(due)))).run();
}
