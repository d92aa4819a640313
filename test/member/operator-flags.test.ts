import { expect, test } from 'vitest';
import { createExitReasonTracker } from '../../src/etcd/log-line.ts';
import { operatorFlagsOf, withoutRejected } from '../../src/member/operator-flags.ts';

const [OPS, PPROF] = ['--max-txn-ops=x', '--enable-pprof=7'];

test.for([
  ['flag provided but not defined: -max-txn-ops', [PPROF]],
  ['invalid value "x" for flag -max-txn-ops: parse error', [PPROF]],
  ['invalid boolean value "7" for -enable-pprof: parse error', [OPS]],
  ['{"level":"warn","msg":"failed to verify flags","error":"unexpected TLS version"}', []],
  ['panic: --max-txn-ops has nothing to do with it', [OPS, PPROF]],
] as const)('after %s, etcd starts with %j', ([line, used]) => {
  const reason = createExitReasonTracker();
  for (const one of [line, 'Usage:', '  etcd [flags]']) reason.add(one);
  expect(withoutRejected(operatorFlagsOf(`${OPS} ${PPROF}`, { minor: 6 }), reason.text())).toEqual({
    used,
    problem: used.length === 2 ? null : expect.stringContaining('etcd runs without --'),
  });
});

test.for([
  [5, '--watch-progress-notify-interval=5s', '--experimental-watch-progress-notify-interval=5s'],
  [6, '--watch-progress-notify-interval=5s', '--watch-progress-notify-interval=5s'],
  [7, '--experimental-watch-progress-notify-interval=5s', '--watch-progress-notify-interval=5s'],
] as const)('etcd 3.%i gets %s under the name that it knows', ([minor, given, used]) => {
  expect(operatorFlagsOf(`${OPS} ${given}`, { minor }).used).toEqual([OPS, used]);
});
