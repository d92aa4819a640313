import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, openSync } from 'node:fs';
import path from 'node:path';
import { MINUTE_MS } from '../../base/duration.ts';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { writeSynced } from '../../member/durable-file.ts';
import { type PublishedView, publishedViewSchema } from '../../protocol/api/view.ts';
import { createOrderKey } from '../../protocol/signature.ts';
import { createSystemClock } from '../machine/clock.ts';
import { programWords } from '../machine/installation.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readRecordIn } from '../state/file-state-store.ts';
import { zkStateBeside } from './choices.ts';
import { localUrlOf, proxyFolderOf } from './command-defaults.ts';
import { DCOS_FILE, dcosEtcd, startInDcos } from './dcos.ts';
import { OPTIONS_FILE, PROXY_FILE, valuesOf } from './directory-options.ts';
import { MARATHON_FILE, startInMarathon } from './marathon.ts';
import {
  assertComplete,
  gapsOf,
  readSetup,
  readValues,
  type Setup,
  SetupError,
  storeValues,
} from './setup.ts';
import { lineOf, outputOf, say, step, stepEnvironment } from './steps.ts';
import { serviceOf, startProxy, startScheduler } from './systemd.ts';

export interface StartRequest {
  readonly config: string;
  readonly master?: readonly string[];
  readonly marathon?: string;
  /** Options of the scheduler that hold only until the cluster serves. */
  readonly flags: readonly string[];
}

/** A scheduler that has been started. */
interface Started {
  /** The words of one of our commands that reaches it. */
  readonly command: (...words: readonly string[]) => readonly string[];
  /** The command that shows why it does not answer. */
  readonly log: readonly string[];
  readonly hasEnded: () => boolean;
}

const POLL_MS = 2_000;
/** A cluster that lacks a member serves, and its clients must not wait for an agent. */
const DEGRADED_POLLS_MAX = 30;
const WAIT_MS_MAX = 30 * MINUTE_MS;

/** Makes the scheduler and the proxy run as the directory says. Every step is safe to repeat. */
export async function startCluster(request: StartRequest): Promise<void> {
  const { master, flags } = request;
  const directory = path.resolve(request.config);
  const proxy = proxyFolderOf(directory);
  if (master !== undefined && proxy !== directory)
    await assertMayMove(await readSetup(directory, flags), master);
  if (master !== undefined) await storeMaster(directory, master);
  if (proxy === directory) return say(`Clients connect to ${await startProxy(proxy)}`);
  const setup = await readSetup(directory, flags);
  const { orderKeyFile, restoreWithNewCa } = setup.options;
  if (restoreWithNewCa === 'true' && orderKeyFile !== null && !existsSync(orderKeyFile))
    await writeSynced(orderKeyFile, 'wx', createOrderKey().pem);
  assertComplete(setup);
  for (const gap of gapsOf(setup)) say(gap);
  const started = await launch(setup, request);
  const { archive, move } = await awaitServing(started);
  const awaitsMove = move?.state === 'waiting';
  if (!awaitsMove && archive !== null && archive.lastVerification === null)
    step(...started.command('backup', 'now'));
  // Otherwise a scheduler that loses its state later would restore without being asked to.
  if (flags.length > 0)
    await awaitServing(await launch(await readSetup(directory), { ...request, flags: [] }));
  const hasUnit = ![DCOS_FILE, MARATHON_FILE].some((name) => existsSync(path.join(directory, name)));
  if (hasUnit) say(`Clients connect to ${await startProxy(proxy)}`);
  process.stdout.write(outputOf(...started.command('status')));
  if (awaitsMove) say('Move each client to a proxy, one at a time. See docs/migrate.md.');
  const next = awaitsMove ? ['move-in', 'cut-over'] : ['drill', 'run', 'lose-majority'];
  say(`Next: ${lineOf(['etcd-mesos', ...next, '--config', directory])}`);
}

/** With its record, a scheduler ignores `--bootstrap`, and it may be the one that a living cluster depends on. */
async function assertMayMove({ options }: Setup, masterUrls: readonly string[]): Promise<void> {
  const { bootstrap, stateDir } = options;
  if (bootstrap === 'auto' || `${options.masterUrls}` === `${masterUrls}` || !(await readRecordIn(stateDir)))
    return;
  throw new SetupError('other-cluster', `${stateDir} still has the state of the cluster at the old master`, {
    hint: 'If that cluster is lost, stop its scheduler and move this directory aside. To rehearse, add --rehearse-into.',
  });
}

/** A state that was in the old masters' ZooKeeper moves to that of the new ones. */
async function storeMaster(directory: string, masterUrls: readonly string[]): Promise<void> {
  const files = [path.join(directory, OPTIONS_FILE), path.join(proxyFolderOf(directory), PROXY_FILE)];
  for (const file of files.filter((name) => existsSync(name))) {
    const values = await readValues(file);
    const [oldMaster, oldState] = [String(values['master']), String(values['zk-framework-persist'])];
    const statePath = parseZooKeeperUrl(oldState)?.path;
    const zkState =
      zkStateBeside([oldMaster], statePath) === oldState ? zkStateBeside(masterUrls, statePath) : null;
    const changes = valuesOf({ masterUrls, zkState });
    if (changes['master'] === oldMaster) continue;
    say(`+ write ${file}, whose master was ${oldMaster}`);
    await storeValues(file, { ...values, ...changes });
  }
}

async function launch(setup: Setup, { marathon, flags }: StartRequest): Promise<Started> {
  const { directory, options } = setup;
  const commandOf =
    (program: readonly string[]): Started['command'] =>
    (...words) => [...program, ...words, '--config', directory];
  const [command, hasEnded] = [commandOf(programWords()), (): boolean => false];
  if (existsSync(path.join(directory, DCOS_FILE))) {
    await startInDcos(setup);
    return { command: commandOf(dcosEtcd(setup)), log: [...dcosEtcd(setup), 'status'], hasEnded };
  }
  if (existsSync(path.join(directory, MARATHON_FILE))) {
    if (marathon === undefined)
      throw new SetupError('step-failed', 'start needs Marathon’s address in --marathon');
    await startInMarathon(setup, marathon);
    return { command, log: ['curl', `${marathon}/v2/apps?embed=apps.lastTaskFailure`], hasEnded };
  }
  await startScheduler(setup, flags);
  const service = serviceOf('scheduler', options.frameworkName);
  const hasFailed = (): boolean =>
    /^(failed|auto-restart)$/m.test(outputOf('systemctl', 'show', '--property=SubState', '--value', service));
  return { command, log: ['journalctl', '--unit', service], hasEnded: hasFailed };
}

/** Runs a second scheduler until Ctrl-C. It installs nothing, and changes nothing in the directory. */
export async function rehearse({ config, master, flags }: StartRequest): Promise<void> {
  const argv = [...flags, ...(master === undefined ? [] : [`--master=${master.join(',')}`])];
  const setup = await readSetup(config, argv);
  assertComplete(setup);
  const { directory, options } = setup;
  await makeDirectory(options.stateDir, { mode: 0o700 });
  const logFile = path.join(options.stateDir, 'scheduler.log');
  const output = openSync(logFile, 'a');
  const [program = '', ...words] = [...programWords(), 'scheduler', '--config', directory, ...argv];
  const child = spawn(program, words, { stdio: ['ignore', output, output], env: stepEnvironment() });
  const ended = once(child, 'exit');
  const connection = ['--config', directory, '--scheduler', localUrlOf(options)];
  const command: Started['command'] = (...more) => [...programWords(), ...more, ...connection];
  try {
    await awaitServing({ command, log: ['tail', logFile], hasEnded: () => child.exitCode !== null });
    process.stdout.write(outputOf(...command('status')));
    say(
      `The rehearsal serves as ${options.frameworkName}. To remove it, run this elsewhere, and then press Ctrl-C:`,
    );
    say(`  ${lineOf(['etcd-mesos', 'uninstall', '--destroy-data', ...connection])}`);
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill());
    await ended;
  } finally {
    child.kill();
  }
}

/** Shows what the scheduler waits for, and passes its questions on. */
async function awaitServing({ command, log, hasEnded }: Started): Promise<PublishedView> {
  const clock = createSystemClock();
  const shown = new Set<string>();
  let degradedPolls = 0;
  for (const endMs = clock.monotonicMs() + WAIT_MS_MAX; clock.monotonicMs() < endMs && !hasEnded(); ) {
    await clock.sleep(POLL_MS);
    const printed = outputOf(...command('status', '--json'));
    const view = printed.startsWith('{') ? publishedViewSchema.parse(JSON.parse(printed)) : null;
    if (view?.health.state === 'degraded') degradedPolls += 1;
    if (view !== null && (view.health.state === 'healthy' || degradedPolls > DEGRADED_POLLS_MAX)) return view;
    // The old cluster of a move serves, and the members wait for an operator.
    if (view?.endpointView?.old && view.members.every(({ phase }) => phase === 'idle')) return view;
    const absent = { code: 'absent', message: `no scheduler answers yet; see ${lineOf(log)}` };
    for (const { code, message } of view === null ? [absent] : view.blocked) {
      if (code === 'archive-in-use')
        throw new SetupError('not-serving', message, { hint: 'See docs/lost-site.md.' });
      if (!shown.has(code)) say(`waiting: ${message}`);
      shown.add(code);
    }
    if (view?.recovery.outlook?.state === 'asking') step(...command('recover'));
  }
  throw new SetupError(
    'not-serving',
    hasEnded() ? 'the scheduler has ended' : 'the cluster does not serve yet',
    {
      hint: `See ${lineOf(log)}, and then repeat your command.`,
    },
  );
}
