import { networkInterfaces } from 'node:os';
import { describe, expect, it } from 'vitest';
import {
  advertisedHost,
  type RouteTo,
  serverAddressOf,
} from '../../../src/runtime/scheduler/advertised-host.ts';

/** Maps each host to the local address that reaches it. Unlisted hosts are unreachable. */
const routes =
  (table: Readonly<Record<string, string>>): RouteTo =>
  (host) =>
    Promise.resolve(table[host] ?? null);
const OUTWARD = { '127.0.0.1': '127.0.0.1', '198.51.100.1': '10.0.0.7', '10.0.0.1': '10.0.0.7' };

describe('the address advertised to agents', () => {
  const masterUrls = ['http://127.0.0.1:5050'];

  it('is the listen address, unless that is a wildcard', async () => {
    const listen = '127.0.0.1';
    const far = { listen, masterUrls: ['http://10.0.0.1:5050'] };
    expect(await advertisedHost(far, routes(OUTWARD))).toBe('127.0.0.1');
    expect(await advertisedHost({ listen: 'etcd.example', masterUrls }, routes(OUTWARD))).toBe(
      'etcd.example',
    );
  });

  it('is the configured host name, unless that is a wildcard', async () => {
    const server = { listen: '0.0.0.0', masterUrls };
    expect(await advertisedHost({ ...server, hostname: '10.0.0.9' }, routes(OUTWARD))).toBe('10.0.0.9');
    for (const hostname of ['0.0.0.0', '::', null]) {
      expect(await advertisedHost({ ...server, hostname }, routes(OUTWARD))).toBe('10.0.0.7');
    }
  });

  it('is the local address that this machine uses to reach a master', async () => {
    const server = { listen: '0.0.0.0', masterUrls: ['http://nowhere:5050', 'http://10.0.0.1:5050'] };
    expect(await advertisedHost(server, routes(OUTWARD))).toBe('10.0.0.7');
  });

  it('is not loopback, even if the master is on this machine', async () => {
    const server = { listen: '0.0.0.0', masterUrls };
    expect(await advertisedHost(server, routes(OUTWARD))).toBe('10.0.0.7');
    expect(await advertisedHost(server, routes({ '127.0.0.1': '127.0.0.1' }))).toBe('127.0.0.1');
    const six = { '::1': '::1', '2001:db8::1': '2001:db8::7' };
    expect(await advertisedHost({ listen: '::', masterUrls: ['http://[::1]:5050'] }, routes(six))).toBe(
      '2001:db8::7',
    );
  });

  it('belongs to this machine', async () => {
    const own = Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map((one) => one.address));
    expect(own).toContain(await advertisedHost({ listen: '0.0.0.0', masterUrls }));
  });
});

it.for([
  ['0.0.0.0', 'fd00::1', '::'],
  ['0.0.0.0', '10.0.0.1', '0.0.0.0'],
  ['127.0.0.1', 'fd00::1', '127.0.0.1'],
] as const)('with --listen %s and --hostname %s, the API listens on %s', async ([given, host, listen]) => {
  expect(await serverAddressOf({ listen: given, hostname: host, masterUrls: [] })).toEqual({ listen, host });
});
