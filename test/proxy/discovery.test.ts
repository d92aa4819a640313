import { Readable } from 'node:stream';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { HttpTransport } from '../../src/base/ports.ts';
import type { EndpointView } from '../../src/protocol/api/endpoint-view.ts';
import type { Sources } from '../../src/proxy/discovery/sources.ts';
import { type Dns, findInDns } from '../../src/proxy/discovery/srv-records.ts';
import { createProxy } from '../../src/proxy/proxy.ts';
import { silentLogger } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { supervisorStatus } from './fake-member.ts';
import { viewMember, viewOf } from './samples.ts';

/** A proxy in virtual time. All supervisors are healthy, and `schedulers` holds the APIs that respond. */
function world(savedView: EndpointView | null = null, changes: Partial<Sources> = {}) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const schedulers = new Map<string, EndpointView | null>();
  const outside = { label: 'http://first', members: ['m'], areSupervisorsUp: true, apiDelayMs: 0 };
  const calls = { label: 0, state: 0, dns: 0 };
  const counted =
    <T>(name: keyof typeof calls, answer: () => T) =>
    async () => {
      calls[name] += 1;
      return answer();
    };
  /** The last request to each API, and what the proxy said about itself in it. */
  const reports = new Map<string, string | undefined>();
  const transport: HttpTransport = {
    request: async ({ url, headers }) => {
      reports.set(new URL(url).origin, headers['x-etcd-mesos-proxy']);
      if (outside.apiDelayMs > 0) await clock.sleep(outside.apiDelayMs);
      const view = schedulers.get(new URL(url).origin);
      if (view === undefined) throw new Error('connection refused');
      return { status: 200, headers: {}, body: Readable.from([Buffer.from(JSON.stringify({ view }))]) };
    },
  };
  const status = async (url: string) => {
    if (!outside.areSupervisorsUp) throw new Error('connection refused');
    return supervisorStatus(new URL(url).hostname);
  };
  const sources: Sources = {
    frameworkName: 'etcd',
    schedulers: [],
    master: {
      findScheduler: counted('label', () => outside.label),
      findMembers: counted('state', () => outside.members.map((name) => viewMember(name))),
    },
    findInDns: counted('dns', () => [viewMember('d')]),
    openZooKeeper: () => expect.unreachable('no view names a node'),
    ...changes,
  };
  const proxy = createProxy(
    {
      id: 'test',
      clock,
      log: silentLogger,
      transport,
      etcdHttp: transport,
      members: { status },
      saved: savedView && { view: savedView, dns: [], master: [] },
      save: () => undefined,
      localHosts: [],
      zone: null,
      connectionsMax: 1,
      writeNow: () => 0,
      keeper: null,
      greet: () => Promise.resolve(),
      openEtcd: () => expect.unreachable(),
    },
    sources,
  );
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const usable = () => proxy.status().members.flatMap((member) => (member.usable ? [member.slot] : []));
  return {
    clock,
    schedulers,
    outside,
    calls,
    reports,
    proxy,
    usable,
    start: () => void proxy.run(stop.signal),
  };
}

test('while the scheduler responds, the master is asked once and DNS never', async () => {
  const { clock, schedulers, calls, usable, start } = world();
  schedulers.set('http://first', viewOf(['a']));
  start();
  await clock.advance(60_000);
  expect([usable(), calls]).toEqual([['a'], { label: 1, state: 0, dns: 0 }]);
});

test('a scheduler that has moved is found again, even if another framework has its old address', async () => {
  const { clock, schedulers, outside, usable, start } = world();
  schedulers.set('http://first', viewOf(['a']));
  start();
  await clock.advance(1_000);
  schedulers.set('http://first', viewOf(['x'], { framework: 'events', cluster: 'theirs' }));
  schedulers.set('http://second', viewOf(['b'], { generation: 2 }));
  outside.label = 'http://second';
  await clock.advance(2_000);
  expect(usable()).toEqual(['b']);
});

test('a proxy tells whether it can serve, but only to the scheduler of its own cluster', async () => {
  const { clock, schedulers, outside, reports, start } = world();
  schedulers.set('http://first', viewOf(['a']));
  start();
  await clock.advance(1_000);
  expect(reports.get('http://first')).toBe('test');
  outside.areSupervisorsUp = false;
  await clock.advance(2_000);
  expect(reports.get('http://first')).toBe('test no-member');
  schedulers.set('http://first', viewOf(['x'], { framework: 'events', cluster: 'theirs' }));
  await clock.advance(2_000);
  expect(reports.get('http://first')).toBeUndefined();
});

test('a proxy tells a reinstalled cluster why it stays away, and goes on looking for its own', async () => {
  const { clock, schedulers, outside, reports, proxy, usable, start } = world();
  schedulers.set('http://first', viewOf(['a']));
  start();
  await clock.advance(1_000);

  outside.areSupervisorsUp = false;
  schedulers.set('http://first', viewOf(['x'], { cluster: 'new', clusterId: 'd1' }));
  await clock.advance(60_000);
  expect(reports.get('http://first')).toBe('test other-cluster');
  expect(proxy.status()).toMatchObject({ ready: false, following: { cluster: 'ours' } });

  outside.areSupervisorsUp = true;
  outside.label = 'http://second';
  schedulers.set('http://second', viewOf(['b'], { generation: 2 }));
  await clock.advance(10_000);
  expect([usable(), proxy.status().warnings]).toEqual([['b'], []]);
});

test('without a framework name, the proxy stays with the first framework that it finds', async () => {
  const given = {
    frameworkName: null,
    master: null,
    findInDns: null,
    schedulers: ['http://first', 'http://second'],
  };
  const { clock, schedulers, usable, start } = world(null, given);
  schedulers.set('http://first', viewOf(['a']));
  start();
  await clock.advance(1_000);
  schedulers.set('http://first', viewOf(['x'], { framework: 'events', cluster: 'theirs' }));
  schedulers.set('http://second', viewOf(['b'], { generation: 2 }));
  await clock.advance(2_000);
  expect(usable()).toEqual(['b']);
});

test('without a scheduler, DNS is used until the first view, and the master’s state rarely', async () => {
  const { clock, schedulers, outside, calls, usable, start } = world();
  start();
  await clock.advance(1_000);
  expect(usable()).toEqual(['m', 'd']);
  schedulers.set('http://first', viewOf(['a']));
  await clock.advance(1_000);
  expect(usable()).toEqual(['a']);
  schedulers.clear();
  Object.assign(calls, { state: 0, dns: 0 });
  await clock.advance(120_000);
  expect([usable(), calls.state, calls.dns]).toEqual([['a', 'm'], 4, 0]);
  outside.areSupervisorsUp = false;
  await clock.advance(120_000);
  expect(calls.state).toBeLessThanOrEqual(4 + 9);
});

test('a scheduler of an earlier release is reported, and the master’s state takes its place', async () => {
  const { clock, schedulers, proxy, usable, start } = world();
  schedulers.set('http://first', null);
  start();
  await clock.advance(1_000);
  expect(usable()).toContain('m');
  expect(proxy.status().sources[1]).toMatchObject({
    state: 'failed',
    message: expect.stringContaining('upgrade the scheduler'),
  });
});

test('a saved view of an old epoch is not used while the scheduler is still answering', async () => {
  const { clock, schedulers, outside, proxy, usable, start } = world(viewOf(['a']));
  schedulers.set('http://first', viewOf(['b'], { epoch: 2 }));
  outside.apiDelayMs = 1_900;
  start();
  await clock.advance(1_800);
  expect([usable(), proxy.status().view?.from]).toEqual([[], 'saved']);
  await clock.advance(200);
  expect(proxy.status().following?.epoch).toBe(2);
});

test('a saved view is used after three seconds if the sources hang', async () => {
  const { clock, outside, usable, start } = world(viewOf(['a'], { scheduler: 'http://former' }));
  outside.apiDelayMs = 60_000;
  start();
  await clock.advance(3_100);
  expect(usable()).toEqual(['a']);
});

describe('SRV records', () => {
  const dnsOf = (records: Readonly<Record<string, readonly (readonly [string, number])[]>>): Dns => ({
    services: async (name) =>
      (records[name.replace('.etcd.mesos', '')] ?? []).map(([host, port]) => ({ name: host, port })),
    address: async () => '10.0.0.1',
  });

  test('pair each client port with its supervisor, even on one IP address', async () => {
    const dns = dnsOf({
      '_etcd-server._client': [
        ['one', 11],
        ['two', 21],
      ],
      '_etcd-server._supervisor': [
        ['two', 22],
        ['one', 12],
      ],
      '_etcd-client._tcp': [
        ['name-one', 11],
        ['older', 31],
        ['.', 1],
        ['a/b', 2],
      ],
      '_etcd-client-ssl._tcp': [
        ['name-two', 21],
        ['closed', 41],
      ],
    });
    expect(
      (await findInDns(dns, 'etcd.mesos')).map(({ client, supervisor }) => [client, supervisor]),
    ).toEqual([
      ['http://10.0.0.1:11', 'http://10.0.0.1:12'],
      ['http://10.0.0.1:31', null],
      ['https://10.0.0.1:21', 'http://10.0.0.1:22'],
      ['https://10.0.0.1:41', null],
    ]);
  });

  test('that are missing are an error, so that the last addresses are kept', async () => {
    await expect(findInDns(dnsOf({}), 'etcd.mesos')).rejects.toThrow(
      'no SRV record _etcd-client._tcp.etcd.mesos',
    );
  });
});
