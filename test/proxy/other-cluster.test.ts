import { describe, expect, test } from 'vitest';
import { bareAddress } from '../../src/proxy/members/address.ts';
import { savedMembersSchema } from '../../src/proxy/members/member-table.ts';
import { viewMember, viewOf } from './samples.ts';
import { healthy, world } from './table-world.ts';

type World = ReturnType<typeof world>;

const DAY_MS = 86_400_000;
const NEW = { cluster: 'new', clusterId: 'd1' };
const DIRECT = { cluster: null, epoch: null };

function restarted({ table }: World): World {
  const next = world({ saved: savedMembersSchema.parse(JSON.parse(JSON.stringify(table.known))) });
  next.table.noteSourcesTried();
  return next;
}

/** Lets a source name one member, which then reports. */
function find(
  proxy: World,
  source: string,
  name: string,
  claim: { cluster?: string; clusterId?: string; epoch?: number },
): void {
  const { table } = proxy;
  if (source === 'master' || source === 'dns') table.offerAddresses(source, [viewMember(name)]);
  else table.offerView(viewOf([name], claim), source);
  table.noteSourcesTried();

  for (const member of table.routing().members) {
    const host = new URL(member.address.client).hostname;
    proxy.check([host], host === name ? claim : null);
  }
}

const SOURCES = ['scheduler', 'zookeeper', 'master', 'dns'];

describe.for(SOURCES.flatMap((first) => SOURCES.map((later) => [first, later] as const)))(
  'a proxy that has served through %s, and then reads %s',
  ([first, later]) => {
    test.for(['a', 'd'])(
      'does not follow a reinstalled cluster on the host %s, nor after a restart',
      (host) => {
        const proxy = world();
        find(proxy, first, 'a', {});
        expect(proxy.connect(1)).toBe('a');
        proxy.check(['a'], null);

        for (const open of [() => proxy, () => restarted(proxy)]) {
          const one = open();
          one.pass(DAY_MS);
          find(one, later, host, NEW);
          expect([one.connect(1), one.table.otherCluster]).toEqual([
            '-',
            { cluster: 'new', from: expect.any(String) },
          ]);
        }
      },
    );

    test('follows a later epoch of its own cluster, even after it has refused another', () => {
      const proxy = world();
      find(proxy, first, 'a', {});
      find(proxy, later, 'd', NEW);

      find(proxy, later, 'e', { epoch: 2 });

      expect([proxy.connect(1), proxy.table.otherCluster]).toEqual(['e', null]);
    });
  },
);

test('the view of another cluster takes no client from the members (rule H1)', () => {
  const { table, offer, connect, member, eviction } = healthy();

  offer(viewOf(['d'], { ...NEW, epoch: 7 }));

  expect([connect(3), eviction(member('a')), table.otherCluster?.cluster]).toEqual(['abc', null, 'new']);
});

test('a view that release 0.9 has saved binds the proxy', () => {
  const proxy = world({ saved: savedMembersSchema.parse({ view: viewOf(['a']), master: [], dns: [] }) });

  find(proxy, 'scheduler', 'a', NEW);

  expect(proxy.connect(1)).toBe('-');
});

test('a stranger at a member’s address is reported only if no member answers, and no source vouches for it', () => {
  const { table, check } = healthy();
  check(['a'], NEW);
  expect(table.otherCluster).toBeNull();

  check(['b', 'c'], null);
  expect(table.otherCluster).toEqual({ cluster: 'new', from: null });
});

test.for([
  ['is set up anew', { epoch: 0, clusterId: 'c0' }, 'second'],
  ['was set up anew and has ended', { clusterId: 'd1', origin: { movedFrom: 'c0' } }, 'second'],
  ['is from another etcd', { epoch: 0, clusterId: 'e0', origin: { movedFrom: 'e0' } }, 'ours'],
] as const)('a proxy of a move hears of one that %s', ([, changes, followed]) => {
  const { table, offer } = world();
  offer(viewOf(['a'], { epoch: 0, counter: 9 }));

  offer(viewOf(['d'], { cluster: 'second', ...changes }));

  expect(table.routing().followed?.cluster).toBe(followed);
});

describe('a proxy that knows no supervisor', () => {
  function serving(): World {
    const proxy = world();
    proxy.table.offerAddresses('dns', [bareAddress(viewMember('a').client, null)]);
    proxy.table.noteSourcesTried();
    proxy.check(['a'], { ...DIRECT, revision: 20n });
    return proxy;
  }

  test.for([
    ['began empty, and has overtaken its own', false, '-'],
    ['began with data', true, 'a'],
  ] as const)('meets a cluster that %s', ([, beganWithData, connected]) => {
    for (const proxy of [serving(), restarted(serving())]) {
      proxy.check(['a'], { ...DIRECT, clusterId: 'd1', revision: 50n, beganWithData });
      expect(proxy.connect(1)).toBe(connected);
    }
  });

  test.for([
    ['its own epoch', {}, 'a'],
    ['a later epoch', { epoch: 2 }, 'a'],
    ['another first epoch', NEW, '-'],
  ] as const)('gets the view of %s', ([, claim, connected]) => {
    const proxy = serving();

    find(proxy, 'scheduler', 'a', claim);

    expect(proxy.connect(1)).toBe(connected);
  });
});
