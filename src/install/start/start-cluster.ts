import path from 'node:path';
import { describeError, hintOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { OPTIONS_FILE } from '../../protocol/options/directory-options.ts';
import { oneStartFlagsOf } from '../../protocol/options/option-groups.ts';
import { isRescue } from '../check/older-members.ts';
import { proxyFolderOf } from '../setup/command-defaults.ts';
import type { PlatformName } from '../setup/platform-name.ts';
import { type Setup, SetupError } from '../setup/setup.ts';
import { printPlan, unlessRefused } from './carry-out.ts';
import { checkDirectory, checkNewCa } from './check-directory.ts';
import { remainingRisks } from './closing.ts';
import { type ClusterDirectory, readCluster, siteSteps } from './cluster-directory.ts';
import { openDcos } from './dcos.ts';
import { openMarathon } from './marathon.ts';
import { generateLostKey } from './new-key.ts';
import { nextSteps } from './next-steps.ts';
import { observe, wantedBy } from './observe.ts';
import { refuseOlderMembers } from './older-members-check.ts';
import { bringsNewCa, isEstablished, type Plan, planScheduler } from './plan.ts';
import type { Answer, Platform } from './platform.ts';
import { say } from './programs.ts';
import { awaitRollout, sizeWarnings } from './rollout.ts';
import { inspectProxy, type ProxyRequest, startProxy } from './start-proxy.ts';
import { type SchedulerPlan, type SchedulerRequest, startScheduler } from './start-scheduler.ts';
import { openSystemd } from './systemd.ts';
import { awaitSwitch, ensureBackup, showStatus } from './verify.ts';
import { createWaiter, type Waiter } from './waiting.ts';

/* `start` observes, plans, applies and verifies: first for the scheduler, and then for the proxy (rule H9). */

export interface StartRequest extends SchedulerRequest, Pick<ProxyRequest, 'master' | 'parseProxy'> {
  readonly config: string;
  readonly marathon: string | undefined;
  /** Options of the scheduler that hold only until the cluster serves. */
  readonly flags: readonly string[];
  readonly isDryRun: boolean;
  /** `--wait` */
  readonly awaitsRollout: boolean;
}

export async function start(request: StartRequest, clock: Clock): Promise<void> {
  const waiter = createWaiter(clock);
  const directory = path.resolve(request.config);
  if (proxyFolderOf(directory) === directory) return await startOnlyProxy(directory, request, waiter);

  const cluster = await readCluster(directory, request.master, request.flags);
  const { platformName, lasting } = cluster;
  const platform = await waiter.wait(
    `for ${platformName}`,
    openPlatform(platformName, lasting, request, waiter),
  );
  await startCluster({ cluster, platform, request, waiter });
}

async function startOnlyProxy(folder: string, request: StartRequest, waiter: Waiter): Promise<void> {
  for (const flag of request.flags) say(`warning: ${flag} has no effect on a proxy.`);

  const proxy: ProxyRequest = { ...request, folder, scheduler: 'elsewhere' };
  if (!request.isDryRun) return await startProxy(proxy, waiter);

  const { plan, edits } = await inspectProxy(proxy, waiter);
  printPlan(plan, edits);
}

interface Context {
  readonly cluster: ClusterDirectory;
  readonly platform: Platform;
  readonly request: StartRequest;
  readonly waiter: Waiter;
}

interface ClusterPlan extends SchedulerPlan {
  /** Whether the scheduler gets options for one start. */
  readonly usesFlags: boolean;
  /**
   * `null` if the platform runs no proxy. It is not carried out, because the proxy's token can be tried, and its
   * scheduler's address is known, only once that scheduler runs.
   */
  readonly proxyPreview: Plan | null;
}

export async function startCluster(context: Context): Promise<void> {
  const { cluster, platform, request, waiter } = context;
  const planned = await planCluster(context);
  if (request.isDryRun) return printClusterPlan(planned);

  const applied = await applyClusterPlan(context, planned);
  const { view } = request.awaitsRollout ? await awaitRollout(platform, waiter) : applied;

  for (const warning of sizeWarnings(cluster.lasting.options.size, view)) say(warning);
  await showStatus(platform, waiter);
  for (const risk of remainingRisks(planned.seen.wanted, view.tls?.authorities ?? []))
    say(`warning: ${risk}`);
  for (const line of nextSteps(view, platform, cluster.platformName)) say(line);
}

/** Changes neither the directory nor a service. Rejects if the scheduler or the proxy would not work. */
async function planCluster({ cluster, platform, request, waiter }: Context): Promise<ClusterPlan> {
  const { platformName, first, lasting } = cluster;
  const newFiles = generateLostKey(first);
  await checkDirectory(first, newFiles, platformName, waiter);
  for (const flag of oneStartFlagsOf(lasting.options))
    say(`warning: ${flag} is for one start. Remove it from ${OPTIONS_FILE}.`);

  let seen = await observe(await wantedBy(first, newFiles), platform, waiter);
  const usesFlags = request.flags.length > 0 && !isEstablished(seen);
  if (request.flags.length > 0 && !usesFlags) {
    say(`The cluster already serves and has its backups, so it does not need ${request.flags.join(' ')}.`);
    seen = await observe(await wantedBy(lasting), platform, waiter);
  }

  const plan = unlessRefused(planScheduler(seen, request));
  if (!isRescue(first.options)) await refuseOlderMembers(seen, waiter);
  if (bringsNewCa(seen, plan)) await checkNewCa(first, platformName, waiter);

  const proxy: ProxyRequest = { ...request, folder: cluster.proxyFolder, scheduler: 'pending' };
  const proxyPreview = platformName === 'systemd' ? (await inspectProxy(proxy, waiter)).plan : null;
  return { seen, plan, edits: await siteSteps(cluster), usesFlags, proxyPreview };
}

function printClusterPlan({ seen, plan, edits, proxyPreview }: ClusterPlan): void {
  const { wanted, service, sighting } = seen;
  printPlan(plan, edits);

  const keepsSize = sighting.state === 'answers' && !service.changes.some(({ option }) => option === 'size');
  if (keepsSize) for (const warning of sizeWarnings(wanted.options.size, sighting.view)) say(warning);
  if (service.installed === null) for (const line of service.copyLines ?? []) say(line);
  if (proxyPreview !== null) printPlan(proxyPreview, []);
}

async function applyClusterPlan(context: Context, planned: ClusterPlan): Promise<Answer> {
  const { platform, request, waiter } = context;
  const { wanted, service, sighting } = planned.seen;
  const started = await startScheduler(platform, planned, request, waiter);
  const answer = await awaitSwitch(platform, started, waiter);

  try {
    const mayBeAway = service.absentLocations.includes(wanted.options.archive ?? '');
    const before = sighting.state === 'answers' ? sighting.view : null;
    await ensureBackup(platform, { mayBeAway, before }, waiter);
  } catch (error) {
    // A failed backup must neither leave an option for one start behind, nor the clients without a proxy (rule H5).
    await finishStart(context, planned, answer).catch(saySecondFailure);
    throw error;
  }
  return await finishStart(context, planned, answer);
}

function saySecondFailure(error: unknown): void {
  say(`After the failed backup, this has failed too: ${describeError(error)}`);
  say(String(hintOf(error, 'Correct both causes, and repeat your command.')));
}

/** Takes the options for one start away again, and starts the proxy. Returns the last answer of a scheduler. */
async function finishStart(context: Context, planned: ClusterPlan, firstAnswer: Answer): Promise<Answer> {
  const { cluster, request, waiter } = context;
  const answer = planned.usesFlags ? await restartWithoutFlags(context) : firstAnswer;

  if (planned.proxyPreview !== null)
    await startProxy({ ...request, folder: cluster.proxyFolder, scheduler: answer.view.scheduler }, waiter);
  return answer;
}

async function restartWithoutFlags({ cluster, platform, request, waiter }: Context): Promise<Answer> {
  const seen = await observe(await wantedBy(cluster.lasting), platform, waiter);
  const plan = unlessRefused(planScheduler(seen, request));
  return await startScheduler(platform, { seen, plan, edits: [] }, request, waiter);
}

async function openPlatform(
  name: PlatformName,
  setup: Setup,
  { marathon }: StartRequest,
  waiter: Waiter,
): Promise<Platform> {
  if (name === 'marathon') {
    if (marathon === undefined)
      throw new SetupError('step-failed', 'start needs Marathon’s address in --marathon');
    return await openMarathon(setup, marathon, waiter);
  }
  if (marathon !== undefined) say(`warning: --marathon has no effect, because the directory is for ${name}.`);
  return name === 'dcos' ? await openDcos(setup, waiter) : await openSystemd(setup, waiter);
}
