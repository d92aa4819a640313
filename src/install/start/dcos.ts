import path from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { type PublishedView, publishedViewSchema } from '../../protocol/api/view.ts';
import { SHARED_USER } from '../../protocol/member-user.ts';
import { isValues, type Values } from '../../protocol/options/directory-options.ts';
import { readPackageValues } from '../../runtime/dcos/app-options.ts';
import { DCOS_COMMANDS, findStalled } from '../../runtime/dcos/dead-hosts.ts';
import { describeViolations } from '../../runtime/dcos/package-schema.ts';
import { defaultsOf, merge } from '../../runtime/dcos/package-template.ts';
import { adminRouterRoute, type DcosCluster } from '../../runtime/http/admin-router.ts';
import { describeService } from '../../runtime/http/cosmos.ts';
import { appOf, listApps, type MarathonApp } from '../../runtime/http/marathon.ts';
import { createSchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { attachedCluster } from '../keys/agents.ts';
import { inspectAgentKeys } from '../keys/start-keys.ts';
import { DCOS_FILE, dcosEtcd, packageKeysFor, packageOptionsOf, readPackageFile } from '../setup/dcos.ts';
import { jsonText, type Setup, SetupError } from '../setup/setup.ts';
import { type AppWatch, watchApp } from './app-watch.ts';
import { changesBetween, settingsOf } from './changes.ts';
import { classifyPackageChange, PACKAGE_VERSION } from './classify-change.ts';
import {
  inspectWayBack,
  isSameRelease,
  optionsStep,
  type PackageRelease,
  readOwnRelease,
  readPublished,
  undoingSiteDefaults,
  upgradeStep,
} from './dcos-package.ts';
import { inspectSecrets } from './dcos-secrets.ts';
import { acceptsAt } from './direct-scheduler.ts';
import { type FormerValues, inspectFallback, readFormerValues } from './former-values.ts';
import { inspectGenerated, readGenerated } from './generated-file.ts';
import type {
  Change,
  Platform,
  SchedulerService,
  ServiceChange,
  Sighting,
  Step,
  Wanted,
  WayBack,
} from './platform.ts';
import { commandStep, when, writeStep } from './steps.ts';
import { tryMasterFromAfar } from './try-changes.ts';
import { findTwin } from './twin-app.ts';
import type { Waiter } from './waiting.ts';

/* The `dcos` command makes every change. Its settings let us ask Marathon and Cosmos for what it does not show. */

const FINGERPRINT = 'order_key_fingerprint';

interface Dcos {
  /** The directory without the options for one start. */
  readonly setup: Setup;
  /** `null` if `dcos` does not show its settings. */
  readonly cluster: DcosCluster | null;
  readonly appId: string;
  readonly waiter: Waiter;
}

export async function openDcos(setup: Setup, waiter: Waiter): Promise<Platform> {
  const { clock } = waiter;
  const cluster = await attachedCluster();
  const dcos: Dcos = { setup, cluster, appId: path.posix.join('/', setup.options.frameworkName), waiter };
  const { look, restarting } = watchApp(
    {
      read: () => readApp(dcos),
      ask: () => askScheduler(dcos),
      findStalled: (tasks) => findStalled(tasks, cluster),
      deadHostCommands: async () => DCOS_COMMANDS,
      logAdvice: (task) =>
        `For the reason, run: ${lineOf(['dcos', 'task', 'log', '--completed', task, 'stderr'])}`,
      queueAdvice: `To see why, run: ${lineOf(['dcos', 'marathon', 'debug', 'details', dcos.appId])}`,
      workedLately: (await readFormerValues(setup.directory, clock)) !== null,
    },
    clock,
  );
  return {
    inspect: (wanted) => inspect(wanted, dcos, restarting),
    look: cluster === null ? () => askScheduler(dcos) : look,
    accepts: async (token) =>
      cluster && (await acceptsAt(adminRouterRoute(cluster, dcos.appId), token, clock)),
    command(...words) {
      const run = [...dcosEtcd(setup), ...words, '--config', setup.directory];
      return { run, typed: lineOf(run) };
    },
  };
}

async function readApp({ cluster, appId }: Dcos): Promise<MarathonApp | null> {
  if (cluster === null) return null;
  return await appOf(cluster, appId).catch((error: unknown) =>
    hasCode(error, 'no-app') ? null : Promise.reject(error),
  );
}

/** The subcommand may be missing, or be of a release that drops newer fields, so it is only the second choice. */
async function askScheduler({ setup, cluster, appId }: Dcos): Promise<Sighting> {
  const bySubcommand = async (): Promise<PublishedView> => {
    const { stdout, failure } = await attempt([...dcosEtcd(setup), 'status', '--json']);
    const { data } = publishedViewSchema.safeParse(jsonOf(stdout));
    if (data === undefined)
      throw new Error(failure ?? `dcos etcd status prints "${responseExcerpt(stdout)}"`);
    return data;
  };
  try {
    const view = await (cluster === null
      ? bySubcommand()
      : createSchedulerClient(adminRouterRoute(cluster, appId)).view());
    return { state: 'answers', view, tasks: new Map(), notes: [] };
  } catch (error) {
    return { state: 'silent', why: describeError(error) };
  }
}

interface InstalledPackage {
  /** With the defaults. `null` if there is no such service. */
  readonly old: Values | null;
  /** This release's package, with the defaults that the service has or will get. */
  readonly target: PackageRelease;
  /** The options that undo those of these defaults that are a site's. */
  readonly undoing: Values;
  /** The installed version, if the service has the package of another release. */
  readonly upgradesFrom: string | null;
  readonly hasSubcommand: boolean;
  /** Marathon does not restart an app without instances. */
  readonly isSuspended: boolean;
}

/** A service that goes unnoticed comes to no harm, because an install replaces none. */
async function readPackage(dcos: Dcos): Promise<InstalledPackage> {
  const { setup, cluster, appId } = dcos;
  const app = await readApp(dcos);
  if (app?.env?.['SDK_UNINSTALL'] === 'true') {
    throw new SetupError('check-failed', `DC/OS is uninstalling ${appId}`, {
      hint: 'Wait until dcos package list no longer shows it.',
    });
  }
  const printed = jsonOf((await attempt([...dcosEtcd(setup), 'describe'])).stdout);
  const described = app && cluster && (await describeService({ cluster, name: setup.options.frameworkName }));
  const release = described && { version: described.package.version, schema: described.package.config ?? {} };
  const stored = described === null ? printed : (described.resolvedOptions ?? {});

  const own = await readOwnRelease();
  const isCurrent = release !== null && isSameRelease(release, own);
  const target = isCurrent ? release : await readPublished(own);
  return {
    old: isValues(stored) ? merge(defaultsOf((release ?? target).schema), stored) : null,
    target,
    undoing: undoingSiteDefaults(target, own),
    upgradesFrom: isCurrent ? null : (release?.version ?? null),
    hasSubcommand: isValues(printed),
    isSuspended: app?.instances === 0,
  };
}

async function inspect(
  wanted: Wanted,
  dcos: Dcos,
  restarting: AppWatch['restarting'],
): Promise<SchedulerService> {
  const file = path.join(wanted.directory, DCOS_FILE);
  const stored = await readGenerated(file);
  const found = await readPackage(dcos);
  const { old, upgradesFrom } = found;
  const { schema, version } = found.target;

  const values = merge(found.undoing, await valuesOf(wanted, stored, wanted.fingerprint));
  const complete = merge(defaultsOf(schema), values);
  const template = await readPackageFile('marathon.json.mustache');
  const before = old && readPackageValues(old, template);
  const after = readPackageValues(complete, template);
  const changes = [
    ...(upgradesFrom === null ? [] : [{ name: PACKAGE_VERSION, before: upgradesFrom, after: version }]),
    ...(old === null ? [] : changesTo(complete, old)),
  ];
  const packageKeys = await packageKeysFor(wanted.given);
  const agentFolder = settingsOf(values)['scheduler.secrets_directory'];
  const secrets = agentFolder ? { prepare: [], outdated: [], problems: [] } : await inspectSecrets(wanted);
  const problems = [...secrets.problems, ...describeViolations(schema, values, template)];
  if (after !== null && 'problems' in after) problems.push(after.problems);
  const former = before !== null && 'options' in before ? before.options : null;
  if (former !== null) problems.push(...(await tryMasterFromAfar(former, wanted.options, dcos.waiter)));

  const generated = await inspectGenerated(file, {
    stored,
    lasting: await valuesOf(dcos.setup, stored, wanted.fingerprint),
    installed: old && settingsOf(old),
  });
  const { cluster } = dcos;
  const { twin, notes = [] } =
    old === null && cluster !== null
      ? await findTwin(wanted.options.frameworkName, () => listApps(cluster))
      : {};
  const keys = await inspectAgentKeys(wanted, old && userOf(old), cluster);

  const isSame = old !== null && changes.length === 0;
  const restart =
    isSame && !found.isSuspended
      ? restarting(commandStep('dcos', 'marathon', 'app', 'restart', '--force', dcos.appId))
      : deployStep(dcos, found, values);
  const takeBack = await inspectTakeBack(dcos, found);
  const classify = (change: Change): ServiceChange => classifyPackageChange(change, packageKeys);
  const wayBackTo = (saved: FormerValues): WayBack => ({
    changes: changesTo(complete, saved.service).map(classify),
    revert: [updateStep(dcos, saved.service), writeStep(file, jsonText(saved.generated))],
  });
  const installedValues = old && { service: old, generated: stored };
  return {
    name: `the DC/OS service ${dcos.appId}`,
    installed: old && {
      fingerprint: settingsOf(old)[`scheduler.${FINGERPRINT}`] || null,
      options: former,
    },
    twin,
    hasState: null,
    build: null,
    copyLines: keys.copyLines,
    agentFolder,
    absentLocations: [],
    changes: changes.map(classify),
    outdated: secrets.outdated,
    problems,
    notes: [...generated.notes, ...notes, ...keys.notes],
    prepare: [...subcommandSteps(found), ...secrets.prepare, ...keys.prepare],
    restart: isSame ? [restart] : [restart, ...generated.write],
    tidy: [...(isSame ? generated.write : []), ...keys.tidy],
    revert: [takeBack, ...generated.putBack],
    withdraw: [takeBack],
    fallback: await inspectFallback(wanted.directory, installedValues, wayBackTo, dcos.waiter.clock),
  };
}

const INSTALL = ['dcos', 'package', 'install', 'etcd'];

function deployStep(dcos: Dcos, { old, target, upgradesFrom }: InstalledPackage, values: Values): Step {
  if (old === null) return optionsStep(INSTALL, values, ['--yes', `--package-version=${target.version}`]);
  return upgradesFrom === null ? updateStep(dcos, values) : upgradeStep(dcos.appId, target.version, values);
}

/** The plan has made the same check as `update start` would. */
function updateStep({ setup }: Dcos, values: Values): Step {
  return optionsStep([...dcosEtcd(setup), 'update', 'start', '--replace'], values, ['--no-check']);
}

async function inspectTakeBack(dcos: Dcos, { old, upgradesFrom }: InstalledPackage): Promise<Step> {
  // An uninstall would destroy the members of whichever cluster has this name.
  if (old === null) return commandStep('dcos', 'marathon', 'app', 'remove', '--force', dcos.appId);
  if (upgradesFrom === null || dcos.cluster === null) return updateStep(dcos, old);
  return await inspectWayBack(dcos.cluster, dcos.appId);
}

function subcommandSteps({ old, target, upgradesFrom, hasSubcommand }: InstalledPackage): readonly Step[] {
  const install = commandStep(...INSTALL, '--cli', '--yes', `--package-version=${target.version}`);
  return when(old !== null && (upgradesFrom !== null || !hasSubcommand), install);
}

async function valuesOf(setup: Setup, stored: Values, fingerprint: string | null): Promise<Values> {
  const identity = { scheduler: { [FINGERPRINT]: fingerprint ?? undefined } };
  return JSON.parse(jsonText(merge(await packageOptionsOf(setup, stored), identity)));
}

function userOf(values: Values): string {
  const settings = settingsOf(values);
  return settings['scheduler.user'] || settings['service.user'] || SHARED_USER;
}

/** An empty option is one that is not set. */
function changesTo(values: Values, from: Values): readonly Change[] {
  return changesBetween(settingsOf(from), settingsOf(values)).filter(({ before, after }) => before || after);
}
