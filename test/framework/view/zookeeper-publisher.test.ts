import { expect, test } from 'vitest';
import { createEndpointPublisher } from '../../../src/framework/view/zookeeper-publisher.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

function world() {
  const clock = createVirtualClock({ settleTurns: 3 });
  const written: string[] = [];
  let failures = 0;
  const publisher = createEndpointPublisher({
    clock,
    isActive: () => true,
    log: silentLogger,
    node: {
      write: (text) => {
        if (failures > 0) {
          failures -= 1;
          return Promise.reject(new Error('no session'));
        }
        written.push(text);
        return Promise.resolve();
      },
    },
  });
  const failNext = (count: number): void => {
    failures = count;
  };
  return { clock, written, publisher, failNext };
}

const at = (...hosts: readonly string[]) => ({
  client: hosts.map((host) => `http://${host}:2379`),
  peer: hosts.map((host) => `http://${host}:2380`),
  view: null,
});

test('the endpoints are written once, and again when they change', async () => {
  const { clock, written, publisher } = world();
  for (const hosts of [
    ['a', 'b'],
    ['a', 'b'],
    ['a', 'c'],
    ['a', 'c'],
  ]) {
    publisher.update(at(...hosts));
    await clock.settle();
  }
  expect(written.map((text) => JSON.parse(text) as unknown)).toEqual([at('a', 'b'), at('a', 'c')]);
});

test('nothing is written before the cluster has formed', async () => {
  const { clock, written, publisher } = world();
  publisher.update(null);
  publisher.update(at());
  await clock.settle();
  expect(written).toEqual([]);
});

test('a write that fails is retried with the newest endpoints', async () => {
  const { clock, written, publisher, failNext } = world();
  failNext(2);
  publisher.update(at('a'));
  await clock.settle();
  publisher.update(at('b'));
  await clock.advance(10_000);
  expect(written.map((text) => JSON.parse(text) as unknown)).toEqual([at('b')]);
});

test('the endpoints are written again after a failed write, which may have taken effect', async () => {
  const { clock, written, publisher, failNext } = world();
  publisher.update(at('a'));
  await clock.settle();
  failNext(1);
  publisher.update(at('b'));
  await clock.settle();
  publisher.update(at('a'));
  await clock.advance(10_000);
  expect(written.map((text) => JSON.parse(text) as unknown)).toEqual([at('a'), at('a')]);
});

test('nothing is written once the scheduler is no longer active', async () => {
  const { clock, written, publisher, failNext } = world();
  failNext(1);
  publisher.update(at('a'));
  await clock.settle();
  await publisher.stop();
  publisher.update(at('b'));
  await clock.advance(60_000);
  expect(written).toEqual([]);
});
