import { isDeepStrictEqual } from 'node:util';
import { jsonOf } from '../../base/body.ts';
import { MINUTE_MS } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { lineOf, quote } from '../../base/shell-quote.ts';
import { removalCommand } from '../../protocol/delivered-keys.ts';
import { configuredCluster } from '../../runtime/http/dcos-settings.ts';
import { ask } from '../../runtime/http/marathon.ts';
import { assertKnownPlatform, platformOf } from '../setup/platform-name.ts';
import { readSetup, type Setup, SetupError } from '../setup/setup.ts';
import { run, say } from '../start/programs.ts';
import { AS_ROOT } from './agent-scripts.ts';
import { findAgents, hostOf, NAME_AGENTS, runOnAgent } from './agents.ts';
import { parseSurvey, type Survey, surveyScriptOf } from './host-survey.ts';
import { appListSchema, type Leftovers, leftoversOfApps, leftoversOfUnits } from './leftovers.ts';
import { readReceivers } from './receivers.ts';
import { planRemoval, type RemovalPlan } from './removal-plan.ts';
import { readSchedulerAgents } from './scheduler-agents.ts';

export interface RemovalRequest {
  /** SSH addresses. Without any, the agents are looked up. */
  readonly agents: readonly string[];
  readonly marathon?: string | undefined;
  readonly confirm: (question: string) => Promise<boolean>;
  readonly timeoutMs?: number;
}

/** The hosts that may have a directory's keys, and the platform that knows whether these are still needed. */
interface Site {
  readonly name: string;
  leftovers(): Promise<Leftovers>;
  hosts(): Promise<readonly string[]>;
  /** Runs a script as root. Returns what it has printed, or says why it has failed and returns `null`. */
  run(host: string, script: string): Promise<string | null>;
}

const SCRIPT_MS_MAX = 2 * MINUTE_MS;
const NOTHING_CHANGED = 'Nothing was changed.';

/** Removes the keys and the users of a directory's uninstalled services. It is safe to repeat. */
export async function removeKeys(name: string, request: RemovalRequest): Promise<void> {
  const setup = await readSetup(name);
  const site = await openSite(setup, request);
  const leftovers = await site.leftovers();
  for (const note of leftovers.notes) say(note);
  if (leftovers.folders.length + leftovers.nodeHomes.length === 0) {
    throw new SetupError('check-failed', `no uninstalled service of ${setup.directory} has keys to remove`, {
      hint: `${NOTHING_CHANGED} If an uninstall is under way, repeat your command when it has ended.`,
    });
  }

  const hosts = await site.hosts();
  const plan = await planFor(site, leftovers, hosts);
  for (const [host, verdicts] of plan) for (const { text } of verdicts) say(`${host}: ${text}`);

  const failed = hosts.filter((host) => !plan.has(host));
  const verdicts = [...plan.values()].flat();
  if (verdicts.some(({ kind }) => kind === 'remove')) {
    if (!(await request.confirm(`${site.name} no longer has these services. Remove what is listed?`))) return;

    await assertUnchanged(site, plan);
    failed.push(...(await carryOut(site, plan)));
  } else if (plan.size > 0) say('Nothing can be removed.');

  const withheld = [...plan].filter(([, own]) => own.some(({ kind }) => kind === 'withhold'));
  const unfinished = [...new Set([...failed, ...withheld.map(([host]) => host)])];
  if (unfinished.length === 0) return;

  throw new SetupError('step-failed', `keys may remain on ${unfinished.join(', ')}`, {
    hint: `Correct the causes above, and run: ${repeatCommandOf(setup, request, unfinished)}`,
  });
}

async function planFor(site: Site, leftovers: Leftovers, hosts: readonly string[]): Promise<RemovalPlan> {
  const surveys = new Map<string, Survey>();
  for (const host of hosts) {
    const printed = await site.run(host, surveyScriptOf(leftovers).join('\n'));
    if (printed !== null) surveys.set(host, parseSurvey(printed));
  }
  return await planRemoval(leftovers, surveys);
}

/** A dead host or the question may have taken long, and the consent is only for what was shown (rule H3). */
async function assertUnchanged(site: Site, shown: RemovalPlan): Promise<void> {
  const present = await planFor(site, await site.leftovers(), [...shown.keys()]);
  if (isDeepStrictEqual(present, shown)) return;

  throw new SetupError('check-failed', 'a service or a host has changed meanwhile', {
    hint: `${NOTHING_CHANGED} Repeat your command.`,
  });
}

/** Returns the hosts that have failed. A host's first failure ends its script, so a user never goes before its files. */
async function carryOut(site: Site, plan: RemovalPlan): Promise<readonly string[]> {
  const failed: string[] = [];
  for (const [host, verdicts] of plan) {
    const script = verdicts.flatMap((verdict) => (verdict.kind === 'remove' ? verdict.script : []));
    if (script.length === 0) continue;

    if ((await site.run(host, ['set -e', ...script].join('\n'))) === null) failed.push(host);
    else say(`${host}: removed`);
  }
  return failed;
}

function repeatCommandOf(
  { directory }: Setup,
  { marathon }: RemovalRequest,
  hosts: readonly string[],
): string {
  if (platformOf(directory) === 'systemd') return removalCommand(directory);

  const flags = marathon === undefined ? [] : ['--marathon', hideCredentials(marathon)];
  return `${removalCommand(directory)} ${lineOf([...flags, ...hosts])}`;
}

async function openSite(setup: Setup, request: RemovalRequest): Promise<Site> {
  const { marathon, timeoutMs = SCRIPT_MS_MAX } = request;
  const platform = platformOf(setup.directory);
  if ((platform === 'marathon') !== (marathon !== undefined)) {
    const problem = marathon === undefined ? 'needs Marathon’s address in' : 'takes no';
    throw new SetupError('check-failed', `a directory for ${platform} ${problem} --marathon`);
  }
  if (platform === 'systemd') return thisHost(setup, request.agents);

  const cluster = marathon === undefined ? await configuredCluster(process.env) : null;
  const address = cluster?.url ?? marathon?.replace(/\/+$/, '') ?? '';
  const name = `Marathon at ${hideCredentials(address)}`;
  const listApps = async () => {
    if (cluster !== null) return await ask(cluster, '', '', appListSchema);

    // curl knows the operator's login, CAs and proxy.
    const text = await run(['curl', '-fsS', '--netrc-optional', '--max-time', '60', `${address}/v2/apps`]);
    return (
      appListSchema.safeParse(jsonOf(text)).data ?? Promise.reject(new Error('its answer is no such list'))
    );
  };

  return {
    name,
    async leftovers() {
      const { apps } = await listApps().catch((cause: unknown) => {
        throw new SetupError('step-failed', `${name} does not list its apps: ${describeError(cause)}`, {
          hint: `${NOTHING_CHANGED} Only Marathon knows whether a service still needs its keys.`,
        });
      });
      return await leftoversOfApps(setup, apps);
    },
    hosts: async () =>
      request.agents.length > 0 ? request.agents : await withFormerAgents(setup, await findAgents(cluster)),
    run: (agent, script) =>
      runOnAgent(agent, { script: [AS_ROOT, `$sudo sh -c ${quote(script)}`], timeoutMs, isQuiet: true }),
  };
}

/** DC/OS ceases to list a dead agent, but its disk still has the keys. */
async function withFormerAgents({ directory }: Setup, listed: readonly string[]): Promise<readonly string[]> {
  const known = [...(await readSchedulerAgents(directory)), ...(await readReceivers(directory))];
  const agents = new Map([...known, ...listed].map((agent) => [hostOf(agent), agent]));
  if (agents.size === 0) throw new SetupError('step-failed', 'no agent is known', { hint: NAME_AGENTS });

  return [...agents.values()];
}

function thisHost(setup: Setup, agents: readonly string[]): Site {
  assertKnownPlatform(setup);
  if (agents.length > 0)
    throw new SetupError('check-failed', `${setup.directory} is for systemd, where no agent has keys`);

  return {
    name: 'This host',
    leftovers: () => leftoversOfUnits(setup),
    hosts: async () => ['this host'],
    run: (_, script) => run(['sh'], { input: script, timeoutMs: SCRIPT_MS_MAX }),
  };
}
