import { atLeast, sumOf } from '../../framework/placement/resources.ts';
import type { Resource } from '../../mesos/wire.ts';

export interface Size {
  readonly cpus: number;
  readonly mem: number;
}

export const fits = (room: Size, { cpus, mem }: Size): boolean =>
  atLeast(room.cpus, cpus) && atLeast(room.mem, mem);

export const unreserved = (resources: readonly Resource[]): readonly Resource[] =>
  resources.filter(({ reservations = [] }) => reservations.length === 0);

/** What an agent has left for Marathon. */
export function freeRoomOf(total: readonly Resource[], used: readonly Resource[]): Size {
  const left = (name: keyof Size): number => sumOf(unreserved(total), name) - sumOf(unreserved(used), name);

  return { cpus: left('cpus'), mem: left('mem') };
}
