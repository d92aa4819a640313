import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import path from 'node:path';
import type { Clock } from '../../base/ports.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { programWords } from '../../runtime/machine/installation.ts';
import { makeDirectory } from '../../runtime/machine/make-directory.ts';
import { programEnvironment } from '../../runtime/machine/run-program.ts';
import { localUrlOf } from '../setup/command-defaults.ts';
import { assertComplete, readSetup, SetupError } from '../setup/setup.ts';
import { isExit } from './carry-out.ts';
import { directScheduler } from './direct-scheduler.ts';
import type { Platform } from './platform.ts';
import { run, say } from './programs.ts';
import type { StartRequest } from './start-cluster.ts';
import { awaitServing, showStatus } from './verify.ts';
import { createWaiter } from './waiting.ts';

/** Runs a second scheduler until Ctrl-C. It installs nothing, and changes nothing in the directory. */
export async function rehearse(
  { config, master, flags, isConfirmed }: StartRequest,
  clock: Clock,
): Promise<void> {
  const argv = [...flags, ...(master === undefined ? [] : [`--master=${master.join(',')}`])];
  const setup = await readSetup(config, argv);
  assertComplete(setup);
  const { directory, options } = setup;
  await makeDirectory(options.stateDir, { mode: 0o700 });
  const logFile = path.join(options.stateDir, 'scheduler.log');
  const output = openSync(logFile, 'a');
  const [program = '', ...words] = [...programWords(), 'scheduler', '--config', directory, ...argv];
  const child = spawn(program, words, { stdio: ['ignore', output, output], env: programEnvironment() });
  const ended = once(child, 'exit');
  const url = localUrlOf(options);
  const waiter = createWaiter(clock);
  const direct = directScheduler(setup, clock);
  const scheduler: Pick<Platform, 'look' | 'command'> = {
    async look() {
      if (child.exitCode === null && child.signalCode === null) return await direct.ask([url]);
      const report = await run(['tail', '-n', '4', logFile]);
      return { state: 'failed', exit: { code: child.exitCode, report }, isFinal: true };
    },
    command(...more) {
      const command = direct.command(...more);
      // The directory alone leads to the real cluster.
      return { ...command, typed: `${command.typed} ${lineOf(['--scheduler', url])}` };
    },
  };
  try {
    const result = await awaitServing(scheduler, { directory, isConfirmed, needsMaster: true }, waiter);
    if (isExit(result)) {
      throw new SetupError('not-serving', `the scheduler has ended:\n${result.report}`, {
        hint: `See ${logFile}, and then repeat your command.`,
      });
    }
    await showStatus(scheduler, waiter);
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill());
    say(
      `The rehearsal serves as ${options.frameworkName}. To remove it, run this elsewhere, and then press Ctrl-C:`,
    );
    say(`  ${scheduler.command('uninstall', '--destroy-data').typed}`);
    await ended;
  } finally {
    child.kill();
  }
}
