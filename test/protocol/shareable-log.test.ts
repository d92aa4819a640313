import { expect, test } from 'vitest';
import { shareableStatusSchema } from '../../src/protocol/api/diagnostics.ts';
import { shareableEtcdLog, shareableOwnLog, shareableText } from '../../src/protocol/shareable-log.ts';

const lines = (...entries: readonly object[]): string[] => entries.map((entry) => JSON.stringify(entry));

test('an own log keeps listed texts and numbers, and nothing else', () => {
  const entry = { level: 'warn', event: 'audit', slot: 'etcd-0', status: 403 };
  const rest = {
    error: 'SECRET',
    details: { command: 'SECRET' },
    fieldOfTomorrow: 'SECRET',
    text: ['SECRET'],
  };
  const omitted = Object.fromEntries(Object.keys(rest).map((field) => [field, '(omitted)']));
  expect(shareableOwnLog([...lines({ ...entry, ...rest }, { SECRET: 1 }), 'SECRET', '"SECRET"', ''])).toEqual(
    [{ ...entry, ...omitted }, ...Array.from({ length: 4 }, () => ({ line: '(omitted)' }))],
  );
});

test('etcd’s log keeps its own messages, but no request and no message of a library', () => {
  const log = shareableEtcdLog([
    ...lines(
      {
        level: 'warn',
        caller: 'txn/util.go:93',
        msg: 'apply request took too long',
        request: 'key:"SECRET"',
      },
      { level: 'info', logger: 'raft', caller: 'v3@v3.6.0/raft.go:970', msg: 'became leader at term 2' },
      { level: 'error', logger: 'bbolt', caller: 'backend/backend.go:1', msg: 'Putting key "SECRET" failed' },
      { level: 'warn', caller: 'zapgrpc/zapgrpc.go:1', msg: 'bogus greeting from client: "SECRET"' },
    ),
    'panic: SECRET',
  ]);
  expect(JSON.stringify(log)).not.toContain('SECRET');
  expect(log.map(({ msg }) => msg).slice(0, 2)).toEqual([
    'apply request took too long',
    'became leader at term 2',
  ]);
});

test('URLs lose their credentials before a long text is cut', () => {
  expect(shareableText('ann@host: https://u:p@ss@a/x and s3://b/y?sig=1 failed')).toBe(
    'ann@host: https://…@a/x and s3://b/y?… failed',
  );
  const problem = `${'x'.repeat(480)} http://u:SECRET${'x'.repeat(50)}@host`;
  expect(JSON.stringify(shareableOwnLog(lines({ level: 'warn', problem })))).not.toContain('SECRET');
});

test.for([
  'etcd has been unable to run on a for 9 s: etcd exited with code 2',
  'etcd exited before it had applied the log',
  "etcd crashed on a copy of the member's data",
])('etcd’s last words are omitted after "%s"', (start) => {
  const problem = `${start}: panic: key\nSECRET`;
  const etcd = { version: '', pid: 1, restarts: 1, lastExit: { code: 2, signal: null, line: 'SECRET' } };
  const shared = [
    ...shareableOwnLog(lines({ level: 'warn', problem })),
    shareableStatusSchema.pick({ problem: true, etcd: true }).parse({ problem, etcd }),
  ];
  expect(shared.map((one) => one.problem)).toEqual(Array(2).fill(`${start}: (omitted)`));
  expect(JSON.stringify(shared)).not.toContain('SECRET');
});
