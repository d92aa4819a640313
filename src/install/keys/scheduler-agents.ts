import { existsSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import type { DcosCluster } from '../../runtime/http/admin-router.ts';
import { readJson } from '../../runtime/scheduler/config-file.ts';
import { jsonText, type Setup, SetupError } from '../setup/setup.ts';
import { say } from '../start/programs.ts';
import { writeStep } from '../start/steps.ts';
import { answersOverSsh, hostOf, listAgents, patternOf } from './agents.ts';
import { isForAgents, readSchedulerKeys } from './key-sets.ts';

/* Which agents get the scheduler's keys, and may run it. Root on each of them can take the cluster (rule D3). */

/** A directory without this file keeps the agents that its app allows (rule D2). */
const CHOICE_FILE = 'scheduler-agents.json';
/** Two schedulers still have a place each after two agents are lost. */
const AGENTS_MAX = 4;

const choiceSchema = z.object({
  /** SSH addresses. */
  agents: z.array(z.string()).readonly(),
  /** The app has this pattern of ours if a command was interrupted, or `start` has gone back. */
  formerPattern: z.string(),
});
type Choice = z.infer<typeof choiceSchema>;

/** The file of a new cluster's directory. */
export const FIRST_CHOICE = { [CHOICE_FILE]: jsonText({ agents: [], formerPattern: '' } satisfies Choice) };

/** Whether the directory is to choose its agents, and has not yet. */
export async function awaitsAgents(directory: string): Promise<boolean> {
  return (await readChoice(directory))?.agents.length === 0;
}

export async function readSchedulerAgents(directory: string): Promise<readonly string[]> {
  return (await readChoice(directory))?.agents ?? [];
}

/**
 * Replaces the agents that are gone, fills the free places, and limits the scheduler's app once an agent is left out. A
 * pattern that the operator has written stays as it is.
 * @param named the SSH addresses of a delivery, which need not be all agents
 */
export async function chooseSchedulerAgents(
  setup: Setup,
  named: readonly string[],
  cluster: DcosCluster | null,
): Promise<void> {
  const former = await readChoice(setup.directory);
  const { set, withHostPattern } = await readSchedulerKeys(setup);
  if (former === null || !isForAgents(set)) return;
  if (!['', former.formerPattern, patternOf(former.agents)].includes(set.hostPattern)) return;

  const listed = cluster && (await listAgents(cluster).catch(() => null));
  const agents = await nextAgents(former.agents, named, listed);
  const hosts = agents.map(hostOf);

  // Marathon may know an agent by another name than SSH does, so no pattern is written without need.
  const others = hosts.every((host) => listed?.includes(host)) ? (listed ?? []) : [];
  const isLimited =
    set.hostPattern !== '' || [...named.map(hostOf), ...others].some((one) => !hosts.includes(one));
  if (isLimited && listed !== null && !hosts.some((host) => listed.includes(host))) {
    throw new SetupError('check-failed', `DC/OS has no agents named ${hosts.join(', ')}`, {
      hint: 'Name them as dcos node list does. ~/.ssh/config can give each name its address.',
    });
  }

  const pattern = isLimited ? patternOf(agents) : '';
  if (pattern === set.hostPattern && agents.join() === former.agents.join()) return;

  const choice: Choice = { agents, formerPattern: set.hostPattern };
  await writeStep(path.join(setup.directory, CHOICE_FILE), jsonText(choice)).run();
  for (const agent of former.agents.filter((one) => !agents.includes(one)))
    say(`${agent} is gone. If it returns, remove ${set.onAgents} there.`);
  if (pattern === set.hostPattern) return;

  const { file, values } = withHostPattern(pattern);
  await writeStep(file, jsonText(values)).run();
  say(`The next start runs the scheduler only on the agents named ${hosts.join(', ')}, as ${file} says now.`);
}

/** @param listed all agents in the order of preference, or `null` if they are not known */
async function nextAgents(
  former: readonly string[],
  named: readonly string[],
  listed: readonly string[] | null,
): Promise<readonly string[]> {
  const byHost = new Map(named.map((agent) => [hostOf(agent), agent]));
  const preferred = new Set([...(listed ?? []), ...byHost.keys()]);
  for (const agent of former) preferred.delete(hostOf(agent));
  const candidates = [...preferred].flatMap((host) => byHost.get(host) ?? []);
  if (candidates.length === 0) return former;

  const isThere = async (agent: string): Promise<boolean> =>
    byHost.has(hostOf(agent)) || (listed?.includes(hostOf(agent)) ?? (await answersOverSsh(agent)));
  const areThere = await Promise.all(former.map(isThere));
  return [...former.filter((_, at) => areThere[at]), ...candidates].slice(0, AGENTS_MAX);
}

async function readChoice(directory: string): Promise<Choice | null> {
  const file = path.join(directory, CHOICE_FILE);
  if (!existsSync(file)) return null;

  const { data } = choiceSchema.safeParse(await readJson(file));
  if (data !== undefined) return data;
  throw new SetupError('directory-incomplete', `${file} is damaged`, {
    hint: 'Take it from another copy of the directory, or remove it and keep the scheduler’s host name pattern yourself.',
  });
}
