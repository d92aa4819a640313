import type { Command } from 'commander';
import { keepNewSpaceSmall } from '../runtime/machine/new-space.ts';
import { runMember } from '../runtime/run-member.ts';

/** Registers `etcd-mesos run-member`, which runs in each member's task and is configured by the environment. */
export function register(command: Command): void {
  command.action(superviseMember);
}

export async function superviseMember(): Promise<void> {
  // Limit V8's young generation here if the launch command did not. Schedulers of earlier releases omit the option.
  if (!process.execArgv.some((option) => option.startsWith('--max-semi-space-size'))) keepNewSpaceSmall();
  const stop = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.on(name, () => stop.abort());
  await runMember({ environment: process.env, workDirectory: process.cwd(), signal: stop.signal });
}
