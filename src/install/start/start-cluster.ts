import { existsSync } from 'node:fs';
import path from 'node:path';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { OPTIONS_FILE, PROXY_FILE, valuesOf } from '../../protocol/options/directory-options.ts';
import { oneStartFlagsOf } from '../../protocol/options/option-groups.ts';
import { createOrderKey } from '../../protocol/signature.ts';
import { zkStateBeside } from '../setup/choices.ts';
import { proxyFolderOf } from '../setup/command-defaults.ts';
import { assertKnownPlatform, type PlatformName, platformOf } from '../setup/platform-name.ts';
import { readSetup, type Setup, SetupError } from '../setup/setup.ts';
import { printPlan, unlessRefused } from './carry-out.ts';
import { checkDirectory, checkNewCa } from './check-directory.ts';
import { openDcos } from './dcos.ts';
import { openMarathon } from './marathon.ts';
import { nextSteps } from './next-steps.ts';
import { observe } from './observe.ts';
import { bringsNewCa, isEstablished, planScheduler } from './plan.ts';
import type { Platform, Settings, Step } from './platform.ts';
import { say } from './programs.ts';
import { inspectProxy, type ProxyRequest, startProxy } from './start-proxy.ts';
import { type SchedulerRequest, startScheduler } from './start-scheduler.ts';
import { apply, editSteps, when, writeStep } from './steps.ts';
import { openSystemd } from './systemd.ts';
import { ensureBackup, showStatus } from './verify.ts';
import { whileWaiting } from './waiting.ts';

/* `start` observes, plans, applies and verifies: first for the scheduler, and then for the proxy (rule H9). */

export interface StartRequest extends SchedulerRequest, Pick<ProxyRequest, 'master' | 'parseProxy'> {
  readonly config: string;
  readonly marathon: string | undefined;
  /** Options of the scheduler that hold only until the cluster serves. */
  readonly flags: readonly string[];
  readonly isDryRun: boolean;
}

export async function start(request: StartRequest): Promise<void> {
  const directory = path.resolve(request.config);
  if (proxyFolderOf(directory) !== directory) return await startCluster(directory, request);
  for (const flag of request.flags) say(`warning: ${flag} has no effect on a proxy.`);
  const proxy: ProxyRequest = { ...request, folder: directory, scheduler: 'elsewhere' };
  if (!request.isDryRun) return await startProxy(proxy);
  const { plan, edits } = await inspectProxy(proxy);
  printPlan(plan, edits);
}

async function startCluster(directory: string, request: StartRequest): Promise<void> {
  const name = platformOf(directory);
  const site = siteOf(await readSetup(directory), request.master);
  const siteFlags = Object.entries(site).map(([option, value]) => `--${option}=${value}`);
  const lasting = await readSetup(directory, siteFlags);
  const first = await readSetup(directory, [...siteFlags, ...request.flags]);
  assertKnownPlatform(lasting);
  const platform = await whileWaiting(`for ${name}`, openPlatform(name, lasting, request));
  if (!request.isDryRun) await apply(newKeySteps(first));
  await checkDirectory(first, name);
  for (const flag of oneStartFlagsOf(lasting.options))
    say(`warning: ${flag} is for one start. Remove it from ${OPTIONS_FILE}.`);

  let seen = await observe(first, platform);
  const usesFlags = request.flags.length > 0 && !isEstablished(seen);
  if (request.flags.length > 0 && !usesFlags) {
    say(`The cluster already serves and has its backups, so it does not need ${request.flags.join(' ')}.`);
    seen = await observe(lasting, platform);
  }
  const plan = unlessRefused(planScheduler(seen, request));
  if (bringsNewCa(seen, plan)) await checkNewCa(first, name);
  const proxy = { ...request, folder: proxyFolderOf(directory) };
  const proxyPlan = name === 'systemd' ? await inspectProxy({ ...proxy, scheduler: 'pending' }) : null;
  const edits = await siteSteps(directory, site);
  if (request.isDryRun) {
    printPlan(plan, edits);
    if (seen.service.installed === null) for (const line of seen.service.copyLines ?? []) say(line);
    if (proxyPlan !== null) printPlan(proxyPlan.plan, []);
    return;
  }

  let answer = await startScheduler(platform, seen, request, edits);
  try {
    await ensureBackup(platform, seen.service.absentLocations.includes(first.options.archive ?? ''));
  } finally {
    // A failed backup must neither leave an option for one start behind, nor the clients without a proxy (rule H5).
    if (usesFlags) answer = await startScheduler(platform, await observe(lasting, platform), request, []);
    if (name === 'systemd') await startProxy({ ...proxy, scheduler: answer.view.scheduler });
  }
  const { size } = answer.view;
  if (size !== (lasting.options.size ?? size))
    say(`warning: the cluster’s size is ${size}, but ${OPTIONS_FILE} has ${lasting.options.size}.`);
  await showStatus(platform);
  for (const line of nextSteps(answer.view, platform, name)) say(line);
}

async function openPlatform(name: PlatformName, setup: Setup, { marathon }: StartRequest): Promise<Platform> {
  if (name === 'marathon') {
    if (marathon === undefined)
      throw new SetupError('step-failed', 'start needs Marathon’s address in --marathon');
    return await openMarathon(setup, marathon);
  }
  if (marathon !== undefined) say(`warning: --marathon has no effect, because the directory is for ${name}.`);
  return name === 'dcos' ? await openDcos(setup) : await openSystemd(setup);
}

/** The values that `--master` changes. A state that was in the old masters' ZooKeeper moves to that of the new ones. */
function siteOf({ options }: Setup, masterUrls: readonly string[] | undefined): Settings {
  if (masterUrls === undefined) return {};
  const statePath = parseZooKeeperUrl(options.zkState ?? '')?.path;
  const follows =
    options.zkState !== null && zkStateBeside(options.masterUrls, statePath) === options.zkState;
  return valuesOf({ masterUrls, zkState: follows ? zkStateBeside(masterUrls, statePath) : null });
}

async function siteSteps(directory: string, site: Settings): Promise<readonly Step[]> {
  const { master } = site;
  if (master === undefined) return [];
  const proxyFile = path.join(proxyFolderOf(directory), PROXY_FILE);
  return [
    ...(existsSync(proxyFile) ? await editSteps(proxyFile, { master }) : []),
    ...(await editSteps(path.join(directory, OPTIONS_FILE), site)),
  ];
}

function newKeySteps({ options: { orderKeyFile, restoreWithNewCa }, files }: Setup): readonly Step[] {
  if (restoreWithNewCa !== 'true' || orderKeyFile === null || !('orderKeyFile' in files)) return [];
  return when(!existsSync(orderKeyFile), writeStep(orderKeyFile, createOrderKey().pem));
}
