import { expect, test } from 'vitest';
import { tarballId, withImageFailure, writePin } from '../../../src/protocol/artifact-pin.ts';
import type { Want } from '../../../src/reconcile/decision.ts';
import { CONFIG, offer, offers, RUN } from '../fixtures.ts';
import { match, membersWanted, operationsOf, reservedBy } from './matching.ts';

const SHA256 = 'a'.repeat(64);
const FILES = { etcd: '3.6.17', filesSha256: 'f'.repeat(64) } as const;
const TARBALL = writePin({ ...FILES, id: tarballId(SHA256), source: { from: 'scheduler' } });
const IMAGE = writePin({
  ...FILES,
  id: 'image:a',
  source: { from: 'image', image: 'a', containerizer: 'mesos' },
  fallbackSha256: SHA256,
});

test.for([
  { ran: TARBALL, status: 11, isServed: true, usesCopy: false },
  { ran: TARBALL, status: 11, isServed: false, usesCopy: true },
  { ran: IMAGE, status: 127, isServed: true, usesCopy: true },
  { ran: IMAGE, status: 127, isServed: false, usesCopy: true },
])(
  'after exit status $status, with the tarball served: $isServed, the next task uses the copy: $usesCopy',
  ({ ran, status, isServed, usesCopy }) => {
    const kept = new Map(isServed ? [[SHA256, 'http://scheduler/a']] : []);
    const resources = { ...CONFIG.spec.resources, diskMb: 6656 };
    const config = { ...CONFIG, spec: { ...CONFIG.spec, kept, resources } };
    const placed = match(membersWanted(1), offers(1), { config });
    const [seat = expect.fail('nothing was placed')] = placed.record.seats;
    const ended = {
      ...seat,
      pinned: { ...RUN, artifact: ran },
      data: { epoch: 1, attempt: 1, started: true, memberId: 'a1', floor: null },
      taskEnd: {
        state: 'TASK_FAILED',
        standing: 'ended',
        source: 'SOURCE_EXECUTOR',
        reason: '',
        message: `Command exited with status ${status}`,
        atMs: 0,
      },
    } as const;
    const run = { ...RUN, artifact: withImageFailure(ran, 'it did not start') };
    const want: Want = { kind: 'relaunch', seat: seat.id, task: 'etcd-0__two', run, reason: 'ended' };
    const record = { ...placed.record, seats: [ended] };
    const [launch] = operationsOf(match([want], [offer({ more: reservedBy(placed) })], { config, record }));
    const command = launch?.type === 'LAUNCH' ? launch.launch.task_infos[0]?.command : undefined;
    expect(command?.value?.includes(FILES.filesSha256)).toBe(usesCopy);
    expect(command?.uris?.length ?? 0).toBe(usesCopy ? 0 : 1);
  },
);
