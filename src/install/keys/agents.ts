import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { MINUTE_MS } from '../../base/duration.ts';
import { hasCode } from '../../base/errors.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { askDcos, type DcosCluster, notLoggedIn } from '../../runtime/http/admin-router.ts';
import { configuredCluster } from '../../runtime/http/dcos-settings.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { SetupError } from '../setup/setup.ts';
import { say } from '../start/programs.ts';

/* Finds the agents, and runs a script on them over SSH. The operator's SSH settings choose the user and the route. */

export const NAME_AGENTS = 'To choose the agents, set AGENTS to their SSH addresses.';

const nameSchema = z.object({ name: z.string() });
const agentSchema = z.looseObject({
  hostname: z.string(),
  active: z.boolean().default(true),
  attributes: z.record(z.string(), z.unknown()).default({}),
  domain: z
    .object({ fault_domain: z.object({ region: nameSchema, zone: nameSchema }).optional() })
    .optional(),
});
type Agent = z.infer<typeof agentSchema>;
const agentsSchema = z.object({ slaves: z.array(agentSchema) });

/** Returns `null` if `dcos` does not show its settings. */
export async function attachedCluster(): Promise<DcosCluster | null> {
  return await configuredCluster(process.env).catch((error: unknown) =>
    hasCode(error, 'no-cluster') ? null : Promise.reject(error),
  );
}

export const namedAgents = (): readonly string[] | null => process.env['AGENTS']?.match(/\S+/g) ?? null;

/** Returns the agents in the variable AGENTS, or else those that DC/OS lists. */
export async function findAgents(cluster: DcosCluster | null): Promise<readonly string[]> {
  const named = namedAgents();
  if (named !== null) return named;
  return cluster === null ? [] : await listAgents(cluster);
}

export async function listAgents(cluster: DcosCluster): Promise<readonly string[]> {
  return (await describeAgents(cluster)).map(({ hostname }) => hostname);
}

/** Public agents get no keys. The first few of the list survive the loss of a zone. */
export async function describeAgents(cluster: DcosCluster): Promise<readonly Agent[]> {
  const unlisted = (why: string): SetupError =>
    new SetupError('step-failed', `DC/OS does not list its agents: ${why}`, { hint: NAME_AGENTS });
  const request = { method: 'GET', path: '/mesos/master/slaves', headers: {} } as const;
  const { status, text } = await askDcos(cluster, request, ({ reason }) => unlisted(reason));
  if (status === 401) throw notLoggedIn();

  const { data } = agentsSchema.safeParse(jsonOf(text));
  if (data === undefined) throw unlisted(`status ${status}: ${responseExcerpt(text)}`);

  const usable = data.slaves.filter(({ active, attributes }) => active && attributes['public_ip'] !== 'true');
  const sorted = usable.toSorted((a, b) => (a.hostname < b.hostname ? -1 : 1));
  // Marathon keeps to the masters' region, which is taken to be the largest.
  const regions = [...Map.groupBy(sorted, ({ domain }) => domain?.fault_domain?.region.name).values()];
  const ordered = regions.toSorted((a, b) => b.length - a.length).flatMap(takingTurnsByZone);
  return [...new Map(ordered.map((agent) => [agent.hostname, agent])).values()];
}

function takingTurnsByZone(agents: readonly Agent[]): readonly Agent[] {
  const zones = [...Map.groupBy(agents, ({ domain }) => domain?.fault_domain?.zone.name).values()];
  return agents.flatMap((_, turn) => zones.flatMap((zone) => zone[turn] ?? []));
}

/** The host name in an SSH address. */
export const hostOf = (agent: string): string => agent.slice(agent.lastIndexOf('@') + 1);

/** Marathon's pattern for exactly these agents. */
export const patternOf = (agents: readonly string[]): string =>
  agents.map((agent) => hostOf(agent).replaceAll('.', '[.]')).join('|');

export async function answersOverSsh(agent: string): Promise<boolean> {
  return (await runOnAgent(agent, { script: [':'], timeoutMs: MINUTE_MS })) !== null;
}

export interface AgentJob {
  readonly script: readonly string[];
  /** A command whose output the script reads. */
  readonly input?: string;
  readonly timeoutMs: number;
  /** Set if its output is not for the operator. */
  readonly isQuiet?: true;
}

/** Returns what the script has printed, or says why it has failed and returns `null`. */
export async function runOnAgent(agent: string, job: AgentJob): Promise<string | null> {
  // An agent chooses its own name, and `ssh` would take this one for an option.
  if (agent.startsWith('-')) {
    say(`${agent}: this is no SSH address`);
    return null;
  }

  // With `exec`, the timeout ends `ssh` itself.
  const command = `exec ssh "$1" "$2" < <(${job.input ?? ':'})`;
  const words = ['bash', '-c', command, 'bash', agent, job.script.join('\n')];
  const { stdout, failure } = await attempt(words, { timeoutMs: job.timeoutMs });

  const shown = failure ?? (job.isQuiet ? '' : stdout);
  for (const line of shown.split('\n').filter(Boolean)) say(`${agent}: ${line}`);
  return failure === null ? stdout : null;
}
