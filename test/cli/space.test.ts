import { expect, test } from 'vitest';
import { renderSpace } from '../../src/cli/status/space.ts';
import type { SpaceAnswer } from '../../src/protocol/api/answers.ts';
import { expectOneScreen } from './one-screen.ts';

const member = (slot: string, changes: Partial<SpaceAnswer['members'][number]> = {}) => ({
  slot,
  leader: false,
  dbSizeBytes: 100 * 2 ** 20,
  dbSizeInUseBytes: 25 * 2 ** 20,
  quotaBytes: 2 ** 31,
  alarms: [],
  busy: null,
  ...changes,
});

test('prints members and prefixes as tables, and replaces control characters in keys', () => {
  const alarms = [{ memberId: 'f1', alarm: 'NOSPACE' }];
  const text = renderSpace({
    members: [member('etcd-0', { leader: true, alarms }), member('etcd-1', { busy: 'defragmenting' })],
    prefixes: {
      slot: 'etcd-1',
      report: {
        kind: 'measure-space',
        keys: 3,
        bytes: 4_096,
        complete: false,
        lastKey: 'z\u001b[2J',
        prefixes: [{ prefix: '/registry/', keys: 2, bytes: 3_072 }],
      },
    },
  });
  expect(text.split('\n')).toEqual([
    'MEMBER           FILE       IN USE    FREE  QUOTA    USED  ALARMS',
    'etcd-0 (leader)  100.0 MiB  25.0 MiB  75 %  2.0 GiB  1 %   NOSPACE on f1',
    'etcd-1           100.0 MiB  25.0 MiB  75 %  2.0 GiB  1 %   defragmenting',
    '',
    '3 keys totalling 4.0 KiB, read from etcd-1; the scan timed out at key z�[2J',
    'SIZE     SHARE  KEYS  PREFIX',
    '3.0 KiB  75 %   2     /registry/',
    '',
  ]);
});

test('prints the reason if there are no prefixes', () => {
  const text = renderSpace({
    members: [member('etcd-0')],
    prefixes: { slot: null, problem: 'nobody serves' },
  });
  expect(text).toContain('cannot list the largest key prefixes: nobody serves\n');
});

test('the members and the largest prefixes fit one screen', () => {
  const prefixes = Array.from({ length: 30 }, (_, at) => ({ prefix: `/${at}/`, keys: 1, bytes: 30 - at }));
  const report = {
    kind: 'measure-space',
    keys: 30,
    bytes: 465,
    complete: true,
    lastKey: null,
    prefixes,
  } as const;
  const members = Array.from({ length: 7 }, (_, at) => member(`etcd-${at}`));

  const text = renderSpace({ members, prefixes: { slot: 'etcd-1', report } });

  expect(text).toContain(' /0/\n');
  expectOneScreen(text);
});
