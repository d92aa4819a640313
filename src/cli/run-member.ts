import type { Command } from 'commander';
import { runMember } from '../runtime/run-member.ts';

/** Registers `etcd-mesos run-member`, which runs in each member's task and is configured by the environment. */
export function register(command: Command): void {
  command.action(superviseMember);
}

export async function superviseMember(): Promise<void> {
  const stop = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.on(name, () => stop.abort());
  await runMember({ environment: process.env, workDirectory: process.cwd(), signal: stop.signal });
}
