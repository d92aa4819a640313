import type { Command } from 'commander';
import { commandName, type Message, sentences } from '../../base/message.ts';
import { FOLLOWER_PORT } from '../../protocol/options/follower-options.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import type { ConnectionFlags } from '../common/scheduler-flags.ts';

/** Returns the scheduler's address, unless none was named, none listens on this host, and a follower does. */
export async function findArchiver(
  command: Command,
  follower = `http://127.0.0.1:${FOLLOWER_PORT}`,
): Promise<string> {
  const { scheduler } = command.opts<ConnectionFlags>();
  if (command.getOptionValueSource('scheduler') !== 'default' || dcosMode() !== null) return scheduler;

  const { probePort } = await import('../../runtime/scheduler/port-probe.ts');
  const isClosed = async (url: string): Promise<boolean> => {
    const { kind } = await probePort(`${url}/v1/liveness`, new AbortController().signal);
    return kind === 'refused';
  };
  return (await isClosed(scheduler)) && !(await isClosed(follower)) ? follower : scheduler;
}

/** For a command that needs a scheduler. `undefined` unless it will find none on this host, where a follower runs. */
export async function describeLocalFollower(
  command: Command,
  follower?: string,
): Promise<Message | undefined> {
  const archiver = await findArchiver(command, follower);
  if (archiver === command.opts<ConnectionFlags>().scheduler) return undefined;

  return sentences`A backup follower runs at ${archiver}. To see its state, run: ${commandName('backup status')}`;
}
