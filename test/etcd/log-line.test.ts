import { expect, test } from 'vitest';
import { createExitReasonTracker, reportsRemoval } from '../../src/etcd/log-line.ts';

const removed =
  '{"level":"warn","ts":"2026-11-23T02:35:12.452Z","caller":"etcdserver/server.go:1078","msg":"server error",' +
  '"error":"the member has been permanently removed from the cluster"}';

test('extracts the message and error from a JSON log line', () => {
  const words = createExitReasonTracker();
  words.add(removed);
  expect(words.text()).toBe('server error: the member has been permanently removed from the cluster');
  expect(reportsRemoval(removed)).toBe(true);
});

test.for([
  ['panic: runtime error: index out of range', 'panic: runtime error: index out of range'],
  ['{"level":"panic","msg":"failed to open WAL"}', 'failed to open WAL'],
  ['{"broken', 'the next line'],
  ['goroutine 1 [running]:', 'the next line'],
] as const)('after the log line %j, the exit reason is %j', ([line, expected]) => {
  const words = createExitReasonTracker();
  words.add(line);
  words.add('the next line');
  expect(words.text()).toBe(expected);
});

test('the exit reason is the first fatal line, not the stack trace that follows', () => {
  const words = createExitReasonTracker();
  words.add('{"level":"info","msg":"starting"}');
  words.add('{"level":"fatal","msg":"discovery failed","error":"no space left on device"}');
  words.add('goroutine 1 [running]:');
  expect(words.text()).toBe('discovery failed: no space left on device');
});

test('the exit reason is the last line if no line is fatal', () => {
  const words = createExitReasonTracker();
  expect(words.text()).toBe('');
  words.add('{"level":"error","msg":"bad"}');
  words.add('{"level":"info","msg":"closed etcd server"}');
  words.add('');
  expect(words.text()).toBe('closed etcd server');
});
