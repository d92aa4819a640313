import { execFile, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { createCleanups } from '../test/cleanups.ts';
import { runCli } from '../test/cli/run-cli.ts';
import { buildGoClients, startGoClients } from '../test/proxy/cluster/go-clients.ts';
import { isReadyToMove } from '../test/recovery/old-etcd.ts';
import { freePorts, until } from '../test/wait.ts';
import { KEYS_PER_MIB, writeFull } from './backend-data.ts';
import { benchBinary, snapshotRestoreProgram } from './bench-etcd.ts';
import { startMesos, view } from './by-scheduler.ts';
import { type Benchmark, type BenchResult, summarise } from './harness.ts';
import { clientUrl, createManualMembers, untilHealthyMember } from './manual-members.ts';
import { recoverByHand } from './recovery-by-hand.ts';
import { PROGRAM, startScheduler, stop } from './scheduler-process.ts';

/* Measures the longest time without an acknowledged write in a move from a running etcd. */

const STEP_MS_MAX = 300_000;
const execute = promisify(execFile);

export function moveInOf(sizesMib: readonly number[]): Benchmark {
  return async (repeats, note) => {
    const clients = await buildGoClients();
    const results: BenchResult[] = [];
    for (const sizeMib of sizesMib) {
      const [pauses, predictions, byHand]: [number[], number[], number[]] = [[], [], []];
      for (let repeat = 0; repeat < repeats; repeat += 1) {
        const run = await measure(clients, sizeMib, note);
        note(`${sizeMib} MiB, in seconds: ${JSON.stringify(run)}`);
        pauses.push(run.pause);
        predictions.push(run.predicted);
        byHand.push(run.byHand);
      }
      const errors = pauses.map((pause, at) => Math.abs((predictions[at] ?? 0) - pause));
      const name = `move of ${sizeMib} MiB`;
      results.push(
        summarise({ name: `${name}, compared with etcdutl`, unit: 's', aim: 2 }, pauses, byHand),
        summarise({ name: `${name}, error of the rehearsal`, unit: 's', aim: 0.33 }, errors, pauses),
      );
    }
    return results;
  };
}

async function measure(clients: string, sizeMib: number, note: (line: string) => void) {
  const binary = benchBinary();
  const { onTestFinished: later, run: cleanUp } = createCleanups();
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  later(() => rm(directory, { recursive: true, force: true }));
  try {
    const old = await createManualMembers(binary.path);
    later(old.close);
    const snapshot = join(directory, 'snapshot.db');
    await writeFull(snapshot, Math.max(1, sizeMib * KEYS_PER_MIB));
    while (old.members.length < 3) old.members.push(await old.createMember());
    await Promise.all(old.members.map((member) => old.restore(member, snapshotRestoreProgram(), snapshot)));
    for (const member of old.members) old.start(member, 'restored');
    await Promise.all(old.members.map(untilHealthyMember));
    const urls = old.members.map(clientUrl);

    const saveMs = performance.now();
    await execute(join(dirname(binary.path), 'etcdctl'), [
      `--endpoints=${urls[0]}`,
      'snapshot',
      'save',
      snapshot,
    ]);
    const saveSeconds = (performance.now() - saveMs) / 1000;
    const byHand = saveSeconds + (await recoverByHand(binary, snapshot)).etcdutl.seconds;

    const [port = 0, proxyPort] = await freePorts(2);
    const [api, from] = [`http://127.0.0.1:${port}`, `--move-from=${urls}`];
    const mesos = await startMesos(null, join(directory, 'mesos'), 3);
    later(mesos.close);
    const scheduler = startScheduler(mesos.masterUrl, directory, port, [
      ...['--artifact=checkout', '--hostname=127.0.0.1', `--etcd-binary=${binary.path}`, '--mem=3072', from],
    ]);
    later(() => stop(scheduler));
    const listen = [`--listen-client-urls=127.0.0.1:${proxyPort}`, '--listen-metrics-urls=127.0.0.1:0'];
    const words = [PROGRAM, 'proxy', `--scheduler=${api}`, `--data-dir=${directory}`, from, ...listen];
    const proxy = spawn(process.execPath, words, { stdio: 'ignore' });
    later(() => stop(proxy));
    await until('the new members and the proxy', STEP_MS_MAX, async () => isReadyToMove(await view(api)));
    const writer = startGoClients(clients, 1, [
      `-endpoints=127.0.0.1:${proxyPort}`,
      '-name=move/',
      '-watch',
      // A watch that replays the whole store stalls the member that it reaches.
      '-from=0',
      '-rest=20ms',
      '-timeout=5m',
    ]);
    later(writer.close);
    await writer.awaitWrites();

    const command = async (...args: readonly string[]): Promise<string> => {
      const { code, stdout, stderr } = await runCli(
        ['move-in', ...args, `--scheduler=${api}`],
        {},
        null,
        STEP_MS_MAX,
      );
      if (code !== 0) throw new Error(`move-in ${args[0]} has failed: ${stdout}${stderr}`);
      return stdout;
    };
    await command('rehearse');
    await until('the new members', STEP_MS_MAX, async () => isReadyToMove(await view(api)));
    const predicted = ((await view(api)).move?.rehearsal?.pauseMs ?? Number.NaN) / 1000;
    const fromMs = Date.now();
    note((await command('cut-over', '--yes', '--max-pause=4m')).replace(/^.*(?=steps \()/s, ''));
    // The writer gives up its lease in a long pause, which `awaitWrites` takes for a failure.
    const doneMs = Date.now();
    await until('a write', STEP_MS_MAX, () => writer.haveWrittenSince(doneMs));
    const failed = writer.writes.find(({ error }) => error !== undefined);
    if (failed !== undefined) throw new Error(`a write has failed: ${failed.error}`);
    return { pause: writer.longestPauseMs(fromMs, Date.now()) / 1000, predicted, byHand };
  } finally {
    await cleanUp(false);
  }
}
