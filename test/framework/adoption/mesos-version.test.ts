import { expect, it } from 'vitest';
import { createFirstStartCheck } from '../../../src/framework/adoption/first-start-check.ts';
import { EMPTY_VIEW } from '../../../src/framework/mesos/mesos-view.ts';
import { newEpoch } from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { silentLogger } from '../../silent-logger.ts';
import { CONFIG, record } from '../fixtures.ts';
import { seats, world } from './lost-record.ts';

function checkOn(version: string, placed: readonly Seat[] = []): void {
  const epoch = newEpoch({ number: 1, attempt: 1, token: 'token-1', openedAtMs: 0 });
  createFirstStartCheck({ config: CONFIG, ports: world().ports, log: silentLogger }, () => undefined).check({
    view: { ...EMPTY_VIEW, subscribed: true, master: { version } },
    record: record({ epoch, seats: [...placed] }),
    foreign: [],
    signal: new AbortController().signal,
  });
}

it('refuses to create a cluster on a Mesos older than 1.9', () => {
  for (const version of ['0.28.2', '1.5.0', '1.8.2-dev']) {
    expect(() => checkOn(version)).toThrow(`Mesos ${version}, but a new cluster needs Mesos 1.9 or later`);
  }
});

it.each(['1.9.0', '1.11.0', '2.0.0', 'custom'])('accepts Mesos %s', (version) => {
  expect(() => checkOn(version)).not.toThrow();
});

it('keeps managing a cluster that already has members on an older Mesos', () => {
  expect(() => checkOn('1.8.2', seats)).not.toThrow();
});
