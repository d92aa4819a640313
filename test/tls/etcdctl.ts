import { execFile } from 'node:child_process';
import { expect } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import type { IssuedFiles } from './issued-files.ts';

type Client = Pick<IssuedFiles, 'flags'>;

/** Writes a key through one member with the real etcdctl, and returns whether that worked. */
async function canWrite({ flags }: Client, { host, ports }: Seat): Promise<boolean> {
  const args = [
    '--endpoints',
    `https://${host}:${ports.client}`,
    '--dial-timeout=2s',
    '--command-timeout=2s',
  ];
  return await new Promise((resolve) => {
    execFile('etcdctl', [...args, ...flags, 'put', 'by-etcdctl', 'value'], (error) =>
      resolve(error === null),
    );
  });
}

export async function expectAccepted(client: Client, seats: readonly Seat[]): Promise<void> {
  for (const seat of seats) {
    await until(`${seat.slot} to accept the client`, PHASE_MS_MAX, async () => await canWrite(client, seat));
  }
}

/** @param control must be accepted, which shows that the members are not just down */
export async function expectRefused(client: Client, control: Client, seats: readonly Seat[]): Promise<void> {
  await expectAccepted(control, seats);
  const written = await Promise.all(seats.map(async (seat) => await canWrite(client, seat)));
  expect(written).toEqual(seats.map(() => false));
}
