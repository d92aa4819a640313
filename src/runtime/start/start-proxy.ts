import { existsSync } from 'node:fs';
import path from 'node:path';
import { MINUTE_MS } from '../../base/duration.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { NOT_CERTIFIED, type ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { createSystemClock } from '../machine/clock.ts';
import { listenUrlOf } from '../proxy/client-listeners.ts';
import type { ProxyRoleOptions } from '../proxy/proxy-role.ts';
import { readSettings } from '../setup/command-defaults.ts';
import { PROXY_FILE } from '../setup/directory-options.ts';
import { describeAccess } from '../setup/proxy-access.ts';
import { SetupError } from '../setup/setup.ts';
import { homeOf, proxyUnitOf } from '../setup/systemd.ts';
import { carryOut, unlessRefused } from './carry-out.ts';
import { observeFolder, planFolder } from './locations.ts';
import { proxyOriginProblems } from './move-from-check.ts';
import { type Consent, type Plan, planProxy } from './plan.ts';
import type { Exit, Settings, Step } from './platform.ts';
import { say } from './programs.ts';
import { readThrough, releaseNotesOf, statusOf, troublesIn, tryWay, type Way } from './proxy-checks.ts';
import { apply, commandStep, editSteps, when } from './steps.ts';
import { filesIn } from './systemd-files.ts';
import { accountOf, assertRoot, idIn, journalOf, processOf } from './systemd-host.ts';
import { inspectService, installedValuesOf } from './systemd-service.ts';
import { POLL_MS } from './verify.ts';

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

const READ_MS_MAX = 2 * MINUTE_MS;
/** How long a proxy on a client's host waits for a cluster that may be away. */
const AWAY_MS_MAX = 20_000;

export async function inspectProxy(request: ProxyRequest): Promise<ProxyPlan> {
  const { folder, master, parseProxy, scheduler } = request;
  const file = path.join(folder, PROXY_FILE);
  const stored = await readSettings(file);
  const moved: Settings = master === undefined ? {} : { master: master.join() };
  const options = parseProxy(folder, { ...stored, ...moved });
  const frameworkName = options.frameworkName ?? 'etcd';
  const unit = proxyUnitOf(frameworkName, options.socketGroup);
  assertRoot(unit.service);
  const edits = { ...moved, ...(await addressFor(options, request)) };
  const values = { ...stored, ...edits };
  const way = await tryWay(parseProxy(folder, values));
  const installed = await installedValuesOf(unit);
  const account = await accountOf(unit.service);
  const formerUnit = proxyUnitOf(frameworkName, installed?.['socket-group']);
  const found = await inspectService({
    unit,
    formerUnit,
    account,
    source: folder,
    values,
    programs: {},
    locations: [],
  });
  const dataDir = `/var/lib/${unit.service}`;
  const ofData = planFolder(await observeFolder(dataDir), {
    ...account,
    expectsData: false,
    mayTakeArchive: false,
  });
  const differs = found.changes.length + found.outdated.length > 0;
  const hasOtherToken = found.outdated.includes(`${values['proxy-token-file']} has changed`);
  const { socketGroup } = options;
  const service = {
    ...found,
    problems: [
      ...found.problems,
      ...Object.keys(filesIn(values).copies)
        .filter((name) => name.startsWith('../'))
        .map((name) => `${name} lies outside the proxy’s folder`),
      ...when(
        socketGroup !== undefined && (await idIn('group', socketGroup)) === null,
        `there is no group ${socketGroup}`,
      ),
      ...(scheduler === 'pending' ? [] : loginProblemsOf(way, parseProxy(folder, values), file)),
      ...(scheduler === 'pending' && request.replacesOther
        ? []
        : await proxyOriginProblems(options, way.schedulers)),
    ],
    notes: [
      ...found.notes,
      ...('note' in ofData ? [ofData.note] : []),
      ...when(
        hasOtherToken && way.acceptsToken === null && scheduler !== 'pending',
        'No scheduler has confirmed the new token. With a wrong one, the proxy fails when its certificate ends. Repeat your command when the scheduler is back.',
      ),
      ...(differs ? [] : await releaseNotesOf(unit.service)),
    ],
    prepare: [
      ...account.create,
      ...('words' in ofData ? [commandStep(...ofData.words)] : []),
      ...found.prepare,
    ],
    restart: [...when(socketGroup !== undefined, commandStep('chmod', '711', dataDir)), ...found.restart],
  };
  const isRunning = installed !== null && (await processOf(unit.service)) === 'running';
  const servesOther =
    hasOtherToken &&
    installed?.['master'] !== values['master'] &&
    (await statusOf(unit.service))?.ready === true;
  return {
    plan: unlessRefused(planProxy(service, { isRunning, servesOther }, request)),
    edits: await editSteps(file, edits),
    optionsWith: (which) => (which === 'new' ? options : parseProxy(homeOf(unit.service), installed ?? {})),
  };
}

const hasLogin = ({ secretFile, serviceAccount }: ProxyRoleOptions): boolean =>
  (secretFile ?? serviceAccount) !== null;

/** The scheduler's login may destroy volumes. So a proxy to which the master tells nothing gets the address instead. */
async function addressFor(
  options: ProxyRoleOptions,
  { scheduler, movesSite }: ProxyRequest,
): Promise<Settings> {
  if (typeof scheduler === 'string') return {};
  if (movesSite && options.schedulers.length > 0) return { scheduler: scheduler.url };
  const { refusal, acceptsToken } = await tryWay(options);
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

export async function startProxy(request: ProxyRequest): Promise<void> {
  const { plan, edits, optionsWith } = await inspectProxy(request);
  const { name } = plan.service;
  const mayBeAway = request.scheduler === 'elsewhere';
  const { absence } = await carryOut(plan, (which) => awaitRead(name, optionsWith(which), mayBeAway));
  await apply(edits);
  const { listen, socketGroup } = optionsWith('new');
  for (const line of describeAccess(listen, socketGroup)) say(line);
  const urls = listen.map(listenUrlOf).join();
  if (absence === null) say(`Clients connect to ${urls}`);
  else
    say(`warning: ${name} listens at ${urls}, but the cluster is away. The proxy keeps trying.\n${absence}`);
  if (edits.length > 0 && !mayBeAway)
    say(`Copy ${request.folder} to each client’s host again, and run start there.`);
}

async function awaitRead(
  service: string,
  options: ProxyRoleOptions,
  mayBeAway: boolean,
): Promise<{ readonly absence: string | null } | Exit> {
  const clock = createSystemClock();
  const startMs = clock.monotonicMs();
  for (; ; await clock.sleep(POLL_MS)) {
    const failure = await readThrough(service, options);
    const found = await processOf(service);
    if (found === 'stopped') return { code: null, report: 'Something else has stopped it.' };
    if (found !== 'running') return found;
    if (failure === null) return { absence: null };
    const waitedMs = clock.monotonicMs() - startMs;
    const status = await statusOf(service);
    const causes = [failure, ...(status === null ? [] : troublesIn(status))].join('\n');
    const listens = status !== null || options.listen.every((one) => 'path' in one && existsSync(one.path));
    if (mayBeAway && listens && waitedMs > AWAY_MS_MAX && !isTurnedAway(status)) return { absence: causes };
    if (waitedMs > READ_MS_MAX) {
      throw new SetupError('not-serving', `${service} runs, but passes no read on to etcd: ${causes}`, {
        hint: `See ${lineOf(journalOf(service))}. Correct the cause, and repeat your command.`,
      });
    }
  }
}

/** The scheduler answers, and gives the proxy no certificate, as with a token of another role or a revoked name. */
function isTurnedAway(status: ProxyStatus | null): boolean {
  if (status?.tls === undefined || status.tls.allowsPlain) return false;
  const getsNone =
    status.tls.certificate === null || status.warnings.some((warning) => warning.startsWith(NOT_CERTIFIED));
  return getsNone && status.sources.some(({ name, state }) => name === 'scheduler' && state === 'ok');
}
