import type { EndpointView } from '../../src/protocol/api/endpoint-view.ts';
import { socketAddressOf } from '../../src/proxy/members/address.ts';
import type { MemberReport } from '../../src/proxy/members/member-report.ts';
import { MemberTable, type MemberTableOptions } from '../../src/proxy/members/member-table.ts';
import { evictionOf, type KnownMember, pickMember, stateOf } from '../../src/proxy/members/routing.ts';
import { silentLogger } from '../silent-logger.ts';
import { reportOf, viewOf } from './samples.ts';

export const ABC = ['a', 'b', 'c'];
export const nameOf = ({ address }: KnownMember): string => socketAddressOf(address.client).host;

export function world(options: Partial<MemberTableOptions> = {}) {
  let nowMs = 100_000;
  const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs, sleep: () => Promise.resolve() };
  const table = new MemberTable({
    clock,
    log: silentLogger,
    saved: null,
    localHosts: [],
    zone: null,
    onChange: () => undefined,
    onNewLeader: () => undefined,
    ...options,
  });
  const member = (name: string): KnownMember => {
    const found = table.routing().members.find((one) => nameOf(one) === name);
    if (found === undefined) throw new Error(`${name} is not in the table`);
    return found;
  };
  return {
    table,
    member,
    pass: (durationMs: number) => {
      nowMs += durationMs;
    },
    offer: (view: EndpointView) => table.offerView(view, 'scheduler'),
    /** @param changes `null` for a supervisor that does not respond */
    check: (names: readonly string[], changes: Partial<MemberReport> | null = {}) => {
      for (const name of names)
        table.noteCheck(
          member(name),
          changes === null ? { problem: 'refused' } : { report: reportOf(name, changes) },
          nowMs,
        );
    },
    state: (name: string) => stateOf(member(name), table.routing()),
    eviction: (one: KnownMember, clusterId = 'c1') => evictionOf(one, clusterId, table.routing()),
    /** Opens connections and returns where they went. A dash is a client that has to wait. */
    connect: (count: number) =>
      Array.from({ length: count }, () => {
        const picked = pickMember(table.routing(), new Set());
        if (picked !== null) picked.connections += 1;
        return picked === null ? '-' : nameOf(picked);
      }).join(''),
  };
}

export function healthy(options: Partial<MemberTableOptions> = {}) {
  const made = world(options);
  made.offer(viewOf(ABC));
  made.check(ABC);
  return made;
}
