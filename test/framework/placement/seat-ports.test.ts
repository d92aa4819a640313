import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  countPorts,
  hasPort,
  normalizeRanges,
  withoutPorts,
} from '../../../src/framework/placement/resources.ts';
import { choosePorts, type PortRequest } from '../../../src/framework/placement/seat-ports.ts';

const usual = [{ begin: 31_000, end: 32_000 }];
const request = (cluster: string, usedAt: PortRequest['usedAt'] = new Map()): PortRequest => ({
  count: 3,
  cluster,
  usedAt,
});
const chosenBy = (cluster: string) => choosePorts(usual, request(cluster)) ?? [];

describe('the ports of a new member', () => {
  it('are found whenever enough ports are free, and are consecutive if possible (property)', () => {
    const range = fc.record({
      begin: fc.integer({ min: 1, max: 60 }),
      width: fc.integer({ min: 0, max: 5 }),
    });
    fc.assert(
      fc.property(fc.array(range, { maxLength: 6 }), fc.string(), (list, cluster) => {
        const free = normalizeRanges(list.map(({ begin, width }) => ({ begin, end: begin + width })));
        const ports = choosePorts(free, request(cluster));
        if (countPorts(free) < 3) {
          expect(ports).toBeNull();
          return;
        }
        const [first = 0, second = 0, third = 0] = ports ?? [];
        for (const port of [first, second, third]) expect(hasPort(free, port)).toBe(true);
        expect(first < second && second < third).toBe(true);
        const hasRun = free.some(({ begin, end }) => end - begin >= 2);
        expect(third - first === 2).toBe(hasRun);
      }),
    );
  });

  it('match the cluster’s previous ports on that host, even if other ports are in use now', () => {
    const before = chosenBy('a');
    const others = [31_000, 31_500, 31_999].filter((port) => !before.includes(port));
    expect(choosePorts(withoutPorts(usual, others), request('a'))).toEqual(before);
  });

  it('are hardly ever those that another cluster has just released', () => {
    const clusters = 2_000;
    const old = new Set(chosenBy('released'));
    const met = Array.from({ length: clusters }, (_, at) => chosenBy(`cluster ${at}`)).filter((ports) =>
      ports.some((port) => old.has(port)),
    );
    // Only 5 of the roughly 1,000 possible three-port blocks overlap a given block.
    expect(met.length / clusters).toBeLessThan(0.01);
  });

  it('are never those that another service has used, as long as there are others', () => {
    const free = [{ begin: 1, end: 9 }];
    const used = new Map([1, 2, 3, 6].map((port) => [port, 100] as const));
    for (const cluster of ['a', 'b', 'c', 'd']) {
      expect(choosePorts(free, request(cluster, used))).toEqual([7, 8, 9]);
    }
    // Three scattered unused ports are preferred to a block that includes a previously used port.
    const more = new Map([...used, [8, 100] as const]);
    expect(choosePorts(free, request('a', more))?.filter((port) => more.has(port))).toEqual([]);
  });

  it('are the least recently used ports if other services have used every port', () => {
    const used = new Map([1, 2, 3, 4, 5, 6].map((port) => [port, 1000 - port] as const));
    expect(choosePorts([{ begin: 1, end: 6 }], request('a', used))).toEqual([4, 5, 6]);
  });
});
