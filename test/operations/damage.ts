import { globSync, readFileSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { expect } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { endpointAt } from '../member-access.ts';
import { PHASE_MS_MAX, type Trial } from '../production/trial.ts';
import { ask } from '../tls/requests.ts';
import { until } from '../wait.ts';

/* Gives a real member wrong data. */

export const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Calls etcd's JSON gateway at one member. */
export async function call(seat: Seat, path: string, body: unknown): Promise<string> {
  const identity = endpointAt(clientUrlOf(seat)).identity?.() ?? {};
  return (await ask(seat.ports.client, identity, `/v3/${path}`, body)).text;
}

const databaseOf = (trial: Trial, seat: Seat): string =>
  globSync(`${trial.volumeOf(seat)}/**/member/snap/db`)[0] ?? '';

/** Writes a value that {@link rot} can change, and that the follower's check at its next start will cover. */
export async function storeValue(
  trial: Trial,
  through: Seat,
  follower: Seat,
  name: string,
): Promise<{ key: string; right: string }> {
  const key = base64(name);
  const right = `right-${name}`;
  await call(through, 'kv/put', { key, value: base64(right) });
  // Later writes fill the page, so that etcd no longer moves the value.
  for (let count = 0; count < 4; count += 1)
    await call(through, 'kv/put', { key: base64('filler'), value: base64('x'.repeat(8_192)) });
  await until('the follower to store the value', PHASE_MS_MAX, () =>
    readFileSync(databaseOf(trial, follower)).includes(right),
  );
  return { key, right };
}

/** Changes the value in the member's file, as a failing disk would. */
export async function rot(trial: Trial, seat: Seat, right: string): Promise<void> {
  await until('the value to be in the file', PHASE_MS_MAX, async () => {
    await using file = await open(databaseOf(trial, seat), 'r+');
    // Freed pages hold copies of the value. If etcd reused one meanwhile, the write would break the file's structure.
    const pid = etcdPidOf(trial, seat);
    process.kill(pid, 'SIGSTOP');
    try {
      const bytes = readFileSync(file.fd);
      for (let at = bytes.indexOf(right); at >= 0; at = bytes.indexOf(right, at + 1))
        writeSync(file.fd, 'wrong', at);
      return bytes.includes(right);
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  });
}

export function signalEtcd(trial: Trial, seat: Seat, signal: NodeJS.Signals): void {
  process.kill(etcdPidOf(trial, seat), signal);
}

function etcdPidOf(trial: Trial, { id }: Seat): number {
  const { pid } =
    etcdProcesses(trial.record().cluster).find(({ seat }) => seat === id) ?? expect.unreachable();
  return pid;
}
