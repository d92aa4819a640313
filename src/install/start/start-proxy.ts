import path from 'node:path';
import { hasUsableMember } from '../../protocol/api/proxy-status.ts';
import { PROXY_FILE } from '../../protocol/options/directory-options.ts';
import { followLinks } from '../../runtime/machine/mounts.ts';
import { clientAddressesOf } from '../../runtime/proxy/client-addresses.ts';
import { listenUrlOf } from '../../runtime/proxy/client-listeners.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import { readSettings } from '../setup/command-defaults.ts';
import { describeAccess } from '../setup/proxy-access.ts';
import { homeOf, type ProxyNeeds, proxyUnitOf } from '../setup/systemd.ts';
import { carryOut, unlessRefused } from './carry-out.ts';
import { hasChangedFile } from './differences.ts';
import { observeFolder, planFolder } from './locations.ts';
import { proxyOriginProblems } from './move-from-check.ts';
import { type Consent, type Plan, planProxy } from './plan.ts';
import type { Settings, Step } from './platform.ts';
import { say } from './programs.ts';
import { releaseNotesOf, statusOf, tryWay, type Way } from './proxy-checks.ts';
import { apply, commandStep, editSteps, when } from './steps.ts';
import { accountOf } from './systemd-account.ts';
import { filesIn } from './systemd-files.ts';
import { assertRoot, processOf, readInstalledUnit } from './systemd-host.ts';
import { inspectService, installedValuesOf } from './systemd-service.ts';
import { awaitRead } from './verify-proxy.ts';
import type { Waiter } from './waiting.ts';

export interface ProxyRequest extends Consent {
  readonly folder: string;
  readonly master: readonly string[] | undefined;
  /** Reads values as the proxy would in that folder, and throws if it would refuse them. */
  readonly parseProxy: (folder: string, values: Settings) => ProxyRoleOptions;
  /** `pending`: this start has yet to give the scheduler its tokens. `elsewhere`: it has only the proxy's folder. */
  readonly scheduler: { readonly url: string } | 'pending' | 'elsewhere';
}

export interface ProxyPlan {
  readonly plan: Plan;
  /** What is changed in the proxy's folder. */
  readonly edits: readonly Step[];
  readonly optionsWith: (values: 'new' | 'former') => ProxyRoleOptions;
}

export async function inspectProxy(request: ProxyRequest, waiter: Waiter): Promise<ProxyPlan> {
  const { folder, master, parseProxy, scheduler } = request;
  const file = path.join(folder, PROXY_FILE);
  const stored = await readSettings(file);
  const moved: Settings = master === undefined ? {} : { master: master.join() };
  const options = parseProxy(folder, { ...stored, ...moved });
  const frameworkName = options.frameworkName ?? 'etcd';
  const unit = proxyUnitOf(frameworkName, await needsOf(options));
  assertRoot(unit.service);
  const edits = { ...moved, ...(await addressFor(options, request, waiter)) };
  const values = { ...stored, ...edits };
  const way = await tryWay(parseProxy(folder, values), waiter);
  const installed = await installedValuesOf(unit);
  const formerOptions = (): ProxyRoleOptions => parseProxy(homeOf(unit.service), installed ?? {});
  const installedUnit = await readInstalledUnit(unit.service);
  const account = await accountOf(unit.service, installedUnit);
  const dataDir = `/var/lib/${unit.service}`;
  const ofData = planFolder(await observeFolder(dataDir, waiter), {
    ...account,
    expectsData: false,
    mayTakeArchive: false,
  });
  const found = await inspectService(
    {
      unit,
      formerUnit: async () => proxyUnitOf(frameworkName, await needsOf(formerOptions())),
      installedUnit,
      account,
      source: folder,
      newFiles: {},
      values,
      programs: {},
      locations: [],
      dataFolders: when(ofData.action === 'leave' && options.dataDir === dataDir, dataDir),
    },
    waiter,
  );
  const differs = found.changes.length + found.outdated.length > 0;
  const hasOtherToken = hasChangedFile(found.outdated, values['proxy-token-file']);
  const { socketGroup } = options;
  const service = {
    ...found,
    problems: [
      ...found.problems,
      ...Object.keys(filesIn(values).copies)
        .filter((name) => name.startsWith('../'))
        .map((name) => `${name} lies outside the proxy’s folder`),
      ...(scheduler === 'pending' ? [] : loginProblemsOf(way, parseProxy(folder, values), file)),
      ...(scheduler === 'pending' && request.replacesOther
        ? []
        : await proxyOriginProblems(options, way.schedulers, waiter)),
    ],
    notes: [
      ...found.notes,
      ...('note' in ofData ? [ofData.note] : []),
      ...when(
        hasOtherToken && way.acceptsToken === null && scheduler !== 'pending',
        'No scheduler has confirmed the new token. With a wrong one, the proxy fails when its certificate ends. Repeat your command when the scheduler is back.',
      ),
      ...(differs ? [] : await releaseNotesOf(unit.service, waiter)),
    ],
    prepare: [
      ...account.create,
      ...('words' in ofData ? [commandStep(...ofData.words)] : []),
      ...found.prepare,
    ],
    restart: [...when(socketGroup !== undefined, commandStep('chmod', '711', dataDir)), ...found.restart],
  };
  const isRunning = installed !== null && (await processOf(unit.service)) === 'running';
  const mayServeOther = hasOtherToken && installed?.['master'] !== values['master'];
  const status = mayServeOther ? await statusOf(unit.service, waiter) : null;
  const servesOther = status !== null && hasUsableMember(status);
  return {
    plan: unlessRefused(planProxy(service, { isRunning, servesOther }, request)),
    edits: await editSteps(file, edits),
    optionsWith: (which) => (which === 'new' ? options : formerOptions()),
  };
}

async function needsOf({
  listen,
  statusAddress,
  dataDir,
  socketGroup,
}: ProxyRoleOptions): Promise<ProxyNeeds> {
  const writtenPaths = dataDir === null ? [] : [await followLinks(dataDir)];
  const ports = statusAddress === null ? [] : [statusAddress.port];
  for (const address of listen ?? []) {
    if ('path' in address) writtenPaths.push(await followLinks(path.resolve('/', address.path)));
    else ports.push(address.port);
  }
  return { socketGroup, writtenPaths, ports };
}

const hasLogin = ({ secretFile, serviceAccount }: ProxyRoleOptions): boolean =>
  (secretFile ?? serviceAccount) !== null;

/** The scheduler's login may destroy volumes. So a proxy to which the master tells nothing gets the address instead. */
async function addressFor(
  options: ProxyRoleOptions,
  { scheduler, movesSite }: ProxyRequest,
  waiter: Waiter,
): Promise<Settings> {
  if (typeof scheduler === 'string') return {};
  if (movesSite && options.schedulers.length > 0) return { scheduler: scheduler.url };
  const { refusal, acceptsToken } = await tryWay(options, waiter);
  return refusal !== null && acceptsToken === null && !hasLogin(options) ? { scheduler: scheduler.url } : {};
}

function loginProblemsOf(
  { refusal, acceptsToken }: Way,
  options: ProxyRoleOptions,
  file: string,
): readonly string[] {
  const needsMaster = hasLogin(options) || options.schedulers.length === 0;
  return [
    ...when(
      refusal?.isLogin === true && needsMaster,
      `the master refuses the proxy: ${refusal?.message}`,
      `In ${file}, set principal and secret-file to a login that can only view, or set scheduler to its address.`,
    ),
    ...when(acceptsToken === false, `the scheduler does not accept the token in ${options.tokenFile}`),
  ];
}

export async function startProxy(request: ProxyRequest, waiter: Waiter): Promise<void> {
  const { plan, edits, optionsWith } = await inspectProxy(request, waiter);
  const { name } = plan.service;
  const mayBeAway = request.scheduler === 'elsewhere';
  const { absence } = await carryOut(
    plan,
    (which) => awaitRead(name, optionsWith(which), mayBeAway, waiter),
    waiter,
  );
  await apply(edits, waiter);
  const options = optionsWith('new');
  const listen = clientAddressesOf(options);
  for (const line of describeAccess(listen, options.socketGroup)) say(line);
  const urls = listen.map(listenUrlOf).join();
  if (absence === null) say(`Clients connect to ${urls}`);
  else
    say(
      `warning: ${name} listens at ${urls}, but the cluster is unreachable. The proxy keeps trying.\n${absence}`,
    );
  if (edits.length > 0 && !mayBeAway)
    say(`Copy ${request.folder} to each client’s host again, and run start there.`);
}
