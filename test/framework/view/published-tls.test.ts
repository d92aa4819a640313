import { expect, test } from 'vitest';
import { plainText } from '../../../src/assessment/phrase.ts';
import { tlsLines } from '../../../src/assessment/tls-status.ts';
import { createMetrics } from '../../../src/framework/view/metrics.ts';
import { tlsViewOf } from '../../../src/framework/view/published-tls.ts';
import { tlsWarningsOf } from '../../../src/framework/view/tls-warnings.ts';
import { closingSteps } from '../../../src/install/start/closing.ts';
import type { TlsRecord } from '../../../src/protocol/record/tls-record.ts';
import type { TlsStage } from '../../../src/protocol/tls/member-tls.ts';
import type { Observation } from '../../../src/reconcile/observation.ts';
import { record, seat } from '../fixtures.ts';
import { sampleView } from '../sample-view.ts';
import { tlsRecordOf } from '../tls/tls-record.ts';

const DAY_MS = 86_400_000;
const CA = { id: 'a', certificate: 'a', notBeforeMs: 0, notAfterMs: 3650 * DAY_MS };
const GRANT = { authority: 'a', publicKey: 'key', issuedAtMs: 0, notAfterMs: 300 * DAY_MS };

/** A member that should be in the stage `recorded`, and runs in the stage `running`. */
function snapshotOf(changes: Partial<TlsRecord> | null, recorded: TlsStage, running: TlsStage = recorded) {
  const member = seat({ tls: { stage: recorded, trusted: ['a'], key: null, grant: GRANT } });
  const base = record({
    seats: [member],
    tls: changes === null ? undefined : { ...tlsRecordOf([CA]), ...changes },
  });
  const tls = { stored: { grant: GRANT, revoked: [] }, running: { stage: running } };
  const observation = { members: new Map([[member.id, { status: { tls } }]]) } as unknown as Observation;
  return { record: { ...base, epoch: { ...base.epoch, phase: 'formed' as const } }, observation, atMs: 0 };
}

const textOf = (...source: Parameters<typeof tlsViewOf>): readonly string[] =>
  tlsLines(tlsViewOf(...source)).map(({ phrase }) => plainText(phrase));
const optionOf = (isRequired: boolean) => ({ tls: { isRequired, lifetimeMs: DAY_MS } });

test('an open cluster has a notice, but no warning', () => {
  const open = snapshotOf(null, 'open');
  expect(textOf(open, optionOf(false))).toEqual([
    'cluster-open: clients and peers need no certificate; set --tls=required',
  ]);
  expect(tlsWarningsOf(open)).toEqual([]);
});

test('a cluster is called closed only when no member still runs with the old scheme', () => {
  const required = optionOf(true);
  expect(textOf(snapshotOf({ keepsOldScheme: true }, 'peers'), required)).toEqual([
    'being switched on',
    'old-scheme-open: plain clients are still served; when all clients have moved, run etcd-mesos tls close',
  ]);
  expect(tlsViewOf(snapshotOf({}, 'closed', 'peers'), required).servesPlain).toBe(true);
  expect(textOf(snapshotOf({}, 'closed'), required)).toEqual(['required']);
  expect(textOf(snapshotOf({}, 'closed'), optionOf(false))).toEqual([
    'required',
    expect.stringContaining('tls-option-off'),
  ]);
});

test.for([true, false])('nobody is told to close http without the option (absent: %s)', (isAbsent) => {
  const spec = { tls: { ...optionOf(false).tls, isAbsent } };
  const switching = snapshotOf({ keepsOldScheme: true }, 'peers');
  const text = textOf(switching, spec).join('\n');

  expect(text).toContain('set --tls=required, or run etcd-mesos tls disable');
  expect(text).not.toContain('tls close');
  expect(
    closingSteps(sampleView({ tls: tlsViewOf(switching, spec) }), { command: () => expect.unreachable() }),
  ).toEqual([]);
});

test('a member lacks a revocation until it reports it', () => {
  const revoking = snapshotOf({ inheritedRevocations: ['41'] }, 'closed');
  expect(tlsViewOf(revoking, optionOf(true)).members).toMatchObject([{ hasRevocations: false }]);
});

test('a renewal is overdue after two thirds of the lifetime, and the metrics give the dates', async () => {
  const closed = snapshotOf({}, 'closed');
  expect(tlsWarningsOf({ ...closed, atMs: 199 * DAY_MS })).toEqual([]);
  expect(tlsWarningsOf({ ...closed, atMs: 200 * DAY_MS })).toMatchObject([{ code: 'renewal-overdue' }]);
  const metrics = await createMetrics().render(sampleView({ tls: tlsViewOf(closed, optionOf(true)) }));
  expect(metrics).toContain('tls_serves_plain 0\n');
  expect(metrics).toContain('tls_member_expiry_timestamp_seconds{slot="etcd-0"} 25920000\n');
  expect(metrics).toContain('tls_ca_expiry_timestamp_seconds{ca="a"} 315360000\n');
});
