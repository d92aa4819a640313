import { createHash } from 'node:crypto';
import { serviceOf, userOf } from '../setup/systemd.ts';

/** The user that only this app runs as. */
export const ownUserOf = (app: string): string => userOf(serviceOf('scheduler', app));

export const USER_SHELL = '/bin/false';

/** Neither `useradd` nor systemd hands out these IDs. */
const FREE_IDS = { first: 60_578, count: 606 };

/** A network file system knows only IDs, so a user needs the same one on every agent. */
export function userIdOf(user: string): number {
  return FREE_IDS.first + (createHash('sha256').update(user).digest().readUInt32BE() % FREE_IDS.count);
}
