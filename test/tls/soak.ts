import { spawnSync } from 'node:child_process';
import { globSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { DAY_MS } from '../../src/base/duration.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { startLoad } from '../proxy/cluster/load.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import { enableAuthentication, etcdctlOf } from './proxy-users.ts';
import { canWrite } from './requests.ts';

/* The README's set-up with etcd's authentication goes through rounds of two events at a time. */

interface Stage {
  readonly trial: RecoveryTrial;
  readonly random: RandomStream;
  /** The members at the start of the round, in random order. */
  readonly seats: readonly [Seat, Seat, Seat];
  setClock(aheadMs: number): void;
  /** Kills the scheduler, and starts another. */
  restart(meanwhile?: () => void): Promise<void>;
}

/** An event returns what undoes it, if anything does. A command returns `false` if it was refused. */
type Event = (stage: Stage) => Promise<(() => unknown) | boolean>;

const command =
  (...lines: readonly string[]): Event =>
  async ({ trial, seats: [{ slot }] }) => {
    for (const line of lines) {
      const words = line
        .replace('SLOT', slot)
        .replace('DIRECTORY', join(trial.directory, 'issued'))
        .split(' ');
      if ((await trial.cli(...words)).code !== 0) return false;
    }
    return true;
  };

const MAJORITY = 'two hosts are destroyed';
const DISK = 'its disk is lost';
const CLOCK = 'its clock is wrong';

const EVENTS: Readonly<Record<'command' | 'member' | 'host', Readonly<Record<string, Event>>>> = {
  command: {
    'member restart': command('member restart SLOT --no-wait'),
    'member replace': command('member replace SLOT --no-wait'),
    'backup now': command('backup now'),
    'tls revoke': command('tls issue alice --overwrite --out DIRECTORY', 'tls revoke alice --no-wait'),
    'tls rotate-ca': command('tls rotate-ca'),
  },
  member: {
    'etcd is killed': async ({ trial, seats: [seat] }) => trial.hosts.signalEtcd('SIGKILL', seat) ?? true,
    'a host is frozen': async ({ trial, seats: [, seat] }) => {
      trial.hosts.freeze(seat);
      return () => trial.hosts.thaw(seat);
    },
    'a host loses power': async ({ trial, seats: [, , seat] }) => {
      await trial.hosts.powerOff(seat);
      return async () => await trial.hosts.powerOn(seat);
    },
    [MAJORITY]: async ({ trial, seats: [one, other] }) => {
      await trial.hosts.powerOff(one, other);
      return async () => await trial.hosts.replace(one, other);
    },
  },
  // In the order in which they are applied, because the last ones need a running process.
  host: {
    [CLOCK]: async ({ random, setClock, restart }) => {
      await restart(() => setClock(random.pick([2 * 3_600_000, 150 * DAY_MS, -30 * DAY_MS])));
      return async () => await restart(() => setClock(0));
    },
    [DISK]: async ({ trial, restart }) => (await restart(trial.deleteState)) ?? true,
    'its CA key is lost': async ({ trial, restart }) => {
      await restart(() => {
        for (const file of globSync(join(stateOf(trial.directory), 'ca-*'))) rmSync(file);
      });
      return true;
    },
    'its disk is full': async ({ trial, restart }) => {
      spawnSync('prlimit', [`--pid=${trial.scheduler().pid}`, '--fsize=0']);
      return async () => await restart();
    },
    'its roles file is away': async ({ trial: { rolesFile } }) => {
      renameSync(rolesFile, `${rolesFile}.away`);
      return () => renameSync(`${rolesFile}.away`, rolesFile);
    },
    'it hangs': async ({ trial }) => {
      const scheduler = trial.scheduler();
      scheduler.signal('SIGSTOP');
      return () => scheduler.signal('SIGCONT');
    },
  },
};
type Kind = keyof typeof EVENTS;

export const EVENT_NAMES: readonly string[] = Object.values(EVENTS).flatMap(Object.keys);

/** The kinds of the two events. The rounds take these in turn. */
const PAIRS: readonly (readonly [Kind, Kind])[] = [
  ['host', 'host'],
  ['command', 'member'],
  ['member', 'host'],
  ['command', 'host'],
  ['member', 'member'],
];
const HOLD_MS = 8_000;
const SETTLE_MS_MAX = 300_000;

/**
 * Runs rounds until `isEnough` says so. Fails if a write is lost outside a reported bound, or if a request fails while
 * only the scheduler's host is sick.
 * @returns the events that took effect, and their kinds
 */
export async function soak(
  context: TestContext,
  isEnough: (reached: ReadonlySet<string>) => boolean,
): Promise<ReadonlySet<string>> {
  skipWithout(context, 'etcdctl', 'prlimit');
  console.log(`to reproduce: SEED=${SEED}`);
  const random = createChance(SEED).stream('soak');
  const { trial, setClock, restart } = await startCluster(context);
  const clients = await trial.startClients();
  const proxy = await trial.startProxy();
  const root = await trial.issue('root', '--allow-root');
  const endpoints = `--endpoints=${trial.record().seats.map(clientUrlOf).join()}`;
  await enableAuthentication(etcdctlOf(scenarioEtcd(), endpoints, ...root.flags), 'kubernetes');
  // Otherwise, a rotation would wait for this certificate.
  await trial.command('tls', 'revoke', 'root');
  const reached = new Set<string>();
  for (let round = 0; !isEnough(reached); round += 1) {
    await settle(trial, restart);
    await until('the proxy to serve', SETTLE_MS_MAX, () => canWrite(proxy.port, {}));
    await trial.awaitArchived(await clients.awaitWrites(20));
    const { epoch, seats } = trial.record();
    const stage = { trial, random, setClock, restart, seats: random.shuffle(seats) as [Seat, Seat, Seat] };
    const events = draw(random, PAIRS[round % PAIRS.length] ?? ['host', 'host'], reached);
    console.log(`round ${round}: ${events.map(({ name }) => name).join(', and ')}`);
    const isHostOnly = events.every(({ kind }) => kind === 'host');
    const requests = isHostOnly ? startRequests(context, proxy.url, proxy.port) : null;
    const undos: (() => unknown)[] = [];
    for (const { kind, name } of events) {
      const outcome = await EVENTS[kind][name]?.(stage);
      if (outcome !== false) reached.add(name).add(kind);
      if (typeof outcome === 'function') undos.unshift(outcome);
    }
    await clock.sleep(HOLD_MS);
    for (const undo of undos) await undo();
    await settle(trial, restart);
    expect((await requests?.()) ?? [], 'requests that failed while only the scheduler was sick').toEqual([]);
    const { number } = trial.record().epoch;
    if (number === epoch.number) expect(await clients.lostWrites()).toEqual([]);
    else {
      expect(events.map(({ name }) => name)).toContain(MAJORITY);
      await clients.expectReportedLoss(await trial.recovered(number), 0n);
    }
  }
  return reached;
}

async function startCluster(context: TestContext): Promise<Pick<Stage, 'trial' | 'setClock' | 'restart'>> {
  const clockFile = join(temporaryDirectory(context), 'clock.mjs');
  const setClock = (aheadMs: number): void =>
    writeFileSync(clockFile, `const now = Date.now; Date.now = () => now() + ${aheadMs};`);
  setClock(0);
  // A member that is away while the scheduler's disk is lost is replaced after this timeout, even if it returns.
  const environment = { NODE_OPTIONS: `--import=${clockFile}`, ETCD_MESOS_UNREACHABLE_TIMEOUT: '90s' };
  const trial = await startRecoveryTrial(context, { agents: 4, environment });
  const args = [`--archive=${trial.archive}`, `--order-key-file=${join(trial.directory, 'order-key.pem')}`];
  const restart = async (meanwhile?: () => void): Promise<void> => {
    await trial.scheduler().kill();
    meanwhile?.();
    const scheduler = trial.start(...args);
    await until('the scheduler to listen', SETTLE_MS_MAX, () => scheduler.apiUrl() ?? scheduler.hasEnded());
  };
  trial.start(...args);
  return { trial, setClock, restart };
}

/** Prefers the events that have not happened yet. */
function draw(
  random: RandomStream,
  kinds: readonly Kind[],
  reached: ReadonlySet<string>,
): { kind: Kind; name: string }[] {
  const names: string[] = [];
  // The loss bound is checked by the true time, and a lost disk with a lost majority needs --bootstrap=restore.
  const clashes = (name: string): boolean =>
    names.includes(name) ||
    (names.includes(MAJORITY) && (name in EVENTS.member || name === DISK || name === CLOCK)) ||
    (name === MAJORITY && names.some((other) => other in EVENTS.member));
  const drawn = kinds.map((kind) => {
    const possible = Object.keys(EVENTS[kind]).filter((name) => !clashes(name));
    const fresh = possible.filter((name) => !reached.has(name));
    const name = random.pick(fresh.length > 0 ? fresh : possible);
    names.push(name);
    return { kind, name };
  });
  return drawn.toSorted((one, other) => EVENT_NAMES.indexOf(one.name) - EVENT_NAMES.indexOf(other.name));
}

/** Writes over one lasting connection, and over new ones. Returns a function that stops, and lists the failures. */
function startRequests(context: TestContext, url: string, port: number): () => Promise<readonly string[]> {
  const load = startLoad(context, url, 1, 100);
  const failures: string[] = [];
  const stop = runUntilStopped(async (signal) => {
    for (; !signal.aborted; await clock.sleep(500, signal))
      if (!(await canWrite(port, {}))) failures.push(`a new connection at ${new Date().toISOString()}`);
  });
  context.onTestFinished(stop);
  return async () => {
    await Promise.all([load.stop(), stop()]);
    return [...load.failures, ...failures];
  };
}

/** Waits for a healthy cluster at rest. Restarts a scheduler that has exited, and approves a recovery if it asks. */
async function settle(trial: RecoveryTrial, restart: Stage['restart']): Promise<void> {
  await until('a healthy cluster at rest', SETTLE_MS_MAX, async () => {
    if (trial.scheduler().hasEnded()) await restart();
    const { health, recovery, tls, blocked } = await trial.scheduler().view();
    if (recovery.outlook?.state === 'asking') await trial.cli('recover', '--yes');
    const canSign = tls?.authorities.every(({ hasKey }) => hasKey === true) === true;
    if (health.state === 'healthy' && canSign && tls?.isChanging === false) return true;
    throw new Error(JSON.stringify({ health, blocked, tls: tls?.authorities }));
  });
  await trial.settled('three members', ({ outage }) => outage === null);
}
