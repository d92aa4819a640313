import { expect, test } from 'vitest';
import type { EtcdClient } from '../../src/etcd/port.ts';
import { createAppliedIndexRepair } from '../../src/member/applied-index-repair.ts';
import { probe } from '../framework/fake-master.ts';
import { silentLogger } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

const LEADER = {
  id: 'a1',
  name: 'etcd-1',
  peerUrls: [],
  clientUrls: ['http://leader:2379'],
  isLearner: false,
};

test.for([
  ['is stuck', false, ['8', '8', '8'], ['http://leader:2379']],
  ['is stuck and serves TLS', true, ['8', '8'], ['https://leader:2379']],
  ['is catching up', false, ['8', '9', '10'], []],
  ['still accepts writes', false, ['1000', '1000'], []],
] as const)('where an entry is added for a member that %s', async ([, hasTls, appliedIndexes, expected]) => {
  const clock = createVirtualClock();
  const asked: string[] = [];
  const etcd = (url: string) => {
    const alarms = async () => {
      asked.push(url);
      return [];
    };
    return { alarms, close: () => undefined } as Partial<EtcdClient> as EtcdClient;
  };
  const repair = createAppliedIndexRepair(
    { clock, log: silentLogger, etcd },
    hasTls,
    new AbortController().signal,
  );
  for (const raftAppliedIndex of appliedIndexes) {
    repair({
      status: probe({ leaderId: 'a1', raftIndex: '6000', raftAppliedIndex }),
      members: [LEADER],
      confirmed: true,
    });
    await clock.advance(500);
  }
  expect(asked).toEqual(expected);
});
