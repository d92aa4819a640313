import { expect, test } from 'vitest';
import { RECOVERY_SPEC } from '../../reconcile/recovery-spec.ts';
import { applyToStore, createKeyStore, type KeyStore } from '../model-store.ts';
import { type EpochFacts, type EpochRequest, epochViolations } from './epoch-rules.ts';

function storeWith(...keys: readonly string[]): KeyStore {
  const store = createKeyStore();
  for (const key of keys) applyToStore(store, { kind: 'put', key, value: key });
  return store;
}

/** An automatic recovery that loses the write `b` and says so. */
const FACTS: EpochFacts = {
  before: storeWith('a', 'b'),
  after: { ...storeWith('a'), revision: 1_000, compactRevision: 1_000 },
  writes: [
    { key: 'a', revision: 2, host: 'one', atMs: 1_000, followsLie: false },
    { key: 'b', revision: 3, host: 'one', atMs: 2_000, followsLie: false },
  ],
  runningHosts: [],
  vouchedHosts: new Set(),
  disks: [storeWith('a')],
  archivedRevision: 2,
  reachableRevision: 0,
  request: null,
  spec: RECOVERY_SPEC,
  isPaused: false,
  sinceAutomaticEpochMs: Number.POSITIVE_INFINITY,
  loss: { kind: 'possible', boundMs: 1_500 },
  servedUntilMs: 3_000,
};
const APPROVAL: EpochRequest = { source: 'all', revision: null, mayDropAuthentication: false };
const VOUCHED = new Set(['one']);

test.for<[string, Partial<EpochFacts>]>([
  ['a loss within the bound', {}],
  [
    'a loss that only an unreadable place holds',
    { request: APPROVAL, archivedRevision: 3, reachableRevision: 2 },
  ],
  ['a voter on a host that was vouched for', { runningHosts: ['one'], vouchedHosts: VOUCHED }],
  ['an approved loss without a bound', { request: APPROVAL, loss: { kind: 'possible', boundMs: null } }],
  ['complete data with its old revision', { after: FACTS.before, loss: { kind: 'complete' } }],
  ['a restore to the requested revision', { request: { ...APPROVAL, revision: 2 } }],
])('a new epoch may have %s', ([, changes]) => {
  expect(epochViolations({ ...FACTS, ...changes })).toEqual([]);
});

test.for<[string, Partial<EpochFacts>]>([
  ['an old voter runs on one', { runningHosts: ['one'] }],
  ['open to everybody', { before: { ...FACTS.before, authentication: true }, request: APPROVAL }],
  ['begins at revision 2', { after: storeWith('a') }],
  ['begins at revision 4', { after: storeWith('a', 'x', 'y') }],
  ['a disk that was read holds it', { disks: [FACTS.before] }],
  ['or the spool holds it', { reachableRevision: 3 }],
  ['or the spool holds it', { request: APPROVAL, reachableRevision: 3 }],
  ['the report says "complete"', { loss: { kind: 'complete' } }],
  ['1500 ms before 4000 ms', { servedUntilMs: 4_000 }],
  ['1500 ms before 1500 ms', { servedUntilMs: 1_500, vouchedHosts: VOUCHED }],
  ['restored to revision 3', { request: { ...APPROVAL, revision: 3 } }],
  ['before b is archived', { request: { ...APPROVAL, revision: 2 }, disks: [FACTS.before] }],
  ['automatic recovery is off', { spec: { ...RECOVERY_SPEC, isAutomatic: false } }],
  ['while recovery is paused', { isPaused: true }],
  ['60 s after the previous one', { sinceAutomaticEpochMs: 60_000 }],
  ['11000 ms of writes may be lost', { loss: { kind: 'possible', boundMs: 11_000 } }],
])('a violation is reported: %s', ([text, changes]) => {
  expect(epochViolations({ ...FACTS, ...changes })).toEqual([expect.stringContaining(text)]);
});
