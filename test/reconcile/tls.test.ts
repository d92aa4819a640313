import { describe, expect, it } from 'vitest';
import { clockWarningsOf } from '../../src/framework/view/host-warnings.ts';
import { plansOf } from '../../src/framework/view/plans.ts';
import { tlsViewOf } from '../../src/framework/view/published-tls.ts';
import { tlsWarningsOf } from '../../src/framework/view/tls-warnings.ts';
import { parseRecord, serializeRecord } from '../../src/protocol/record/stored-record.ts';
import type { Issued } from '../../src/protocol/tls/issued.ts';
import { stageOf } from '../../src/protocol/tls/member-tls.ts';
import { newRecovery } from '../../src/reconcile/recovery/new-recovery.ts';
import { AUTHORITY_LIFETIME_MS, LIFETIME_MS, TlsWorld } from './tls-world.ts';

function worldThatIs(stage: 'open' | 'closed', size = 3): TlsWorld {
  const world = new TlsWorld(size);
  world.setOption(stage === 'closed');
  world.reach(stage);
  world.story.length = 0;
  return world;
}

const stops = (world: TlsWorld): string[] => world.story.filter((line) => line.startsWith('stop'));
const trustedBy = (world: TlsWorld): string[] =>
  [...world.running.values()].map(({ trusted }) => trusted.join());
const grantsOf = (world: TlsWorld) => [...world.stored.values()].map(({ grant }) => grant);

function phasesOf(world: TlsWorld): string[] {
  const snapshot = { record: world.record, observation: null, decision: world.last, uninstalled: false };
  const plan = plansOf(snapshot, world.spec).find(({ name }) => name === 'tls');
  return (plan?.phases ?? []).map(({ name, status }) => `${name} ${status}`);
}

function issue(world: TlsWorld, changes: Partial<Issued>): void {
  const dates = { notBeforeMs: 0, notAfterMs: world.nowMs + LIFETIME_MS, revokedAtMs: null };
  const entry = {
    name: 'bob',
    kind: 'client',
    serial: '4a'.repeat(16),
    authority: 'ca-1',
    by: 'alice',
  } as const;
  Object.assign(world.record.tls ?? {}, { issued: [{ ...entry, ...dates, ...changes }] });
}

describe('a new cluster with --tls=required', () => {
  it('starts no etcd before its certificates are on the volume', () => {
    const world = new TlsWorld();
    world.setOption(true);
    world.delivers = false;
    world.wait(20);
    expect(world.waits()).toContain('has not got its certificates yet');
    world.delivers = true;
    world.reach('closed');
    expect(world.starts).toEqual(['closed', 'closed', 'closed']);
    expect(parseRecord(serializeRecord(world.record))).toEqual(world.record);
  });

  it('starts no supervisor that is too old for TLS', () => {
    const world = new TlsWorld();
    world.setOption(true);
    world.knowsTls = false;
    world.wait(20);
    expect(world.starts).toEqual([]);
    expect(world.waits()).toContain('has not got its certificates');
  });

  it('is closed from the start if it is restored from an archive', () => {
    const world = new TlsWorld();
    world.setOption(true);
    const { cluster, epoch } = world.record;
    const recovery = newRecovery({
      cluster,
      epoch: 2,
      kind: 'quorum-loss',
      by: 'alice',
      freshId: 'a',
      wallMs: 0,
    });
    world.record = { ...world.record, epoch: { ...epoch, phase: 'formed', clusterId: 'c1' }, recovery };
    world.wait(3);
    expect(world.record.seats.map(stageOf)).toEqual(['closed', 'closed', 'closed']);
  });
});

describe('a closed cluster', () => {
  it('renews certificates after a third of their lifetime, without a restart', () => {
    const world = worldThatIs('closed');
    const first = grantsOf(world);
    world.step(LIFETIME_MS / 4);
    expect(grantsOf(world)).toEqual(first);
    world.step(LIFETIME_MS / 10);
    expect(grantsOf(world)).toMatchObject(Array(3).fill({ notAfterMs: world.nowMs + LIFETIME_MS }));
    expect(world.story).toEqual([]);
  });

  it('renews certificates that are not valid yet, because the clock was set back', () => {
    const world = worldThatIs('closed');
    world.nowMs -= 900_000;
    world.step();
    expect(grantsOf(world)).toMatchObject(Array(3).fill({ issuedAtMs: world.nowMs }));
  });

  it('accepts another key only from a new task that keeps running', () => {
    const world = worldThatIs('closed');
    const { id } = world.seat('etcd-1');
    world.keys.set(id, 'another key');
    world.step(LIFETIME_MS / 2);
    expect(world.stored.get(id)?.grant?.publicKey).toBe(`key-of-${id}`);
    world.stored.delete(id);
    world.end('etcd-1', 'ended');
    world.wait(9);
    expect(world.stored.get(id)).toBeUndefined();
    world.reach('closed');
    expect(world.stored.get(id)?.grant?.publicKey).toBe('another key');
    expect(world.starts).not.toContain('open');
  });

  it('keeps the certificate of a member whose supervisor cannot read its key', () => {
    const world = worldThatIs('closed');
    const { id, task, tls } = world.seat('etcd-1');
    world.end('etcd-1', 'ended');
    world.keys.set(id, 'a makeshift key');
    world.until(() => world.seat('etcd-1').task !== task);
    world.member('etcd-1').phase = 'failed';
    world.wait(60);
    expect(world.seat('etcd-1').tls).toEqual(tls);
  });

  it('learns nothing from a program that answers in place of a relaunched supervisor', () => {
    const world = worldThatIs('closed');
    const { id } = world.seat('etcd-1');
    const before = structuredClone(world.record.tls);
    world.end('etcd-1', 'ended');
    world.keys.set(id, 'another key');
    const setup = { stage: 'open' as const, trusted: [] };
    world.stored.set(id, { revision: 99, setup, authorities: [], grant: null, revoked: [] });
    world.setOption(false);
    world.wait(5);
    expect(world.record.tls).toEqual(before);
  });

  it('gives a replacement its certificates before it joins', () => {
    const world = worldThatIs('closed');
    world.loseAgent('etcd-1');
    world.reach('closed');
    expect(world.starts).toEqual(Array(4).fill('closed'));
    expect(world.listed.map(({ peerUrls }) => peerUrls[0]?.slice(0, 6))).toEqual(Array(3).fill('https:'));
  });

  it('reports an expiry, and not a lost quorum', () => {
    const world = worldThatIs('closed');
    world.delivers = false;
    for (const slot of ['etcd-0', 'etcd-1']) world.member(slot).phase = 'backing-off';
    world.step(LIFETIME_MS);
    world.wait(200);
    expect(world.last?.health.state).toBe('unknown');
    expect(world.waits()).toContain('certificate-expired');
    expect(world.record).toMatchObject({ recovery: null, seats: Array(3).fill({ lost: null }) });
  });

  it('stays closed if the option is forgotten', () => {
    const world = worldThatIs('closed');
    world.setOption(false);
    world.wait(60);
    expect(world.record.seats.map(stageOf)).toEqual(['closed', 'closed', 'closed']);
    expect(world.story).toEqual([]);
  });

  it('takes its state from the volumes if the record is an old copy', () => {
    const world = worldThatIs('open');
    world.setOption(true);
    world.reach('peers');
    const old = structuredClone(world.record);
    world.command('close');
    issue(world, { revokedAtMs: 1 });
    world.reach('closed');
    world.record = old;
    world.story.length = 0;
    world.reach('closed');
    expect(world.story).toEqual([]);
    expect([...world.stored.values()]).toMatchObject(Array(3).fill({ revoked: ['4a'.repeat(16)] }));
  });
});

describe('an old copy of the record', () => {
  it('opens no member that it has as abandoned', () => {
    const world = worldThatIs('open');
    const old = structuredClone(world.record);
    Object.assign(old.seats[1] ?? {}, {
      lost: { cause: 'maintenance', message: 'an announced maintenance' },
    });
    world.setOption(true);
    world.reach('peers');
    world.setOption(false);
    for (const slot of ['etcd-0', 'etcd-2']) world.member(slot).up = false;
    world.record = old;
    world.wait(5);
    expect([...world.stored.values()].map(({ setup }) => setup.stage)).toEqual(['peers', 'peers', 'peers']);
  });

  it('does not close a cluster that was opened since', () => {
    const world = worldThatIs('closed');
    const old = structuredClone(world.record);
    world.setOption(false);
    world.command('disable');
    world.reach('clients');
    world.command('close');
    world.reach('open');
    world.record = old;
    world.story.length = 0;
    world.wait(30);
    expect(stops(world)).toEqual([]);
    expect(world.record.tls).toBeUndefined();
  });
});

describe('the switch', () => {
  it('can be repeated, and then makes a new authority', () => {
    const world = worldThatIs('closed');
    world.setOption(false);
    world.command('disable');
    world.reach('clients');
    world.command('close');
    world.reach('open');
    world.held = [];
    world.setOption(true);
    world.reach('peers');
    expect(world.record.tls).toMatchObject({ keepsOldScheme: true, authorities: [{ id: 'ca-2' }] });
  });

  it('closes http only with the option', () => {
    const world = worldThatIs('open');
    world.setOption(true);
    world.reach('peers');

    world.setOption(false);
    expect(world.command('close').outcome).toBe('refused');
    expect(world.record.tls?.keepsOldScheme).toBe(true);

    world.command('disable');
    world.reach('clients');
    expect(world.command('close').message).toContain('stop serving https');
  });

  it('names its plan as a command also with --force, so that each program can print its own name', () => {
    const world = worldThatIs('open');
    world.setOption(true);
    world.reach('peers');

    const { message, parts } = world.command('close', true);

    expect(message).toContain('even if that interrupts');
    expect(parts).toContainEqual(expect.objectContaining({ command: 'plan show tls' }));
  });

  it('restarts one member at a time in rounds, and keeps the old scheme until it is closed', () => {
    const world = worldThatIs('open');
    world.setOption(true);
    expect(world.command('close').outcome).toBe('refused');
    world.reach('peers');
    world.wait(60);
    expect(phasesOf(world)).toEqual([
      'serve-https COMPLETE',
      'switch-peers COMPLETE',
      'clients WAITING',
      'close-http PENDING',
    ]);
    world.command('close');
    world.reach('closed');
    expect(world.command('disable').outcome).toBe('refused');
    world.setOption(false);
    world.command('disable');
    world.reach('clients');
    world.command('close');
    world.reach('open');
    const rounds = ['open', 'clients', 'peers', 'closed', 'peers', 'clients', 'open'];
    expect(world.starts).toEqual(rounds.flatMap((stage) => [stage, stage, stage]));
    expect(world.story.filter((line) => line.startsWith('member-update'))).toHaveLength(6);
    expect(phasesOf(world)).toEqual([]);
  });

  it('keeps https while the supervisors could not log in without it', () => {
    const world = worldThatIs('closed');
    world.setOption(false);
    world.command('disable');
    world.reach('clients');
    world.record = { ...world.record, authentication: true };
    expect(world.command('close')).toMatchObject({
      outcome: 'refused',
      hint: expect.stringContaining('--etcd-password-file'),
    });
  });

  it('waits for supervisors that are too old, and says so', () => {
    const world = worldThatIs('open');
    world.knowsTls = false;
    world.build = '0.2.0+1a';
    world.setOption(true);
    world.wait(20);
    expect(world.waits()).toContain('must be updated first; run etcd-mesos update start');
    world.loseAgent('etcd-1');
    world.step();
    world.until(() => world.isWhole());
    expect(stops(world)).toEqual([]);
  });

  it('restarts nobody while a member is away', () => {
    const world = worldThatIs('open');
    world.setOption(true);
    world.until(() => stops(world).length === 1 && world.record.disruption === null, 60, 1_000);
    world.member('etcd-0').up = false;
    world.wait(30);
    expect(stops(world)).toHaveLength(1);
  });

  it('can be paused and resumed', () => {
    const world = worldThatIs('open');
    const plan = { kind: 'plan', plan: 'tls', step: null, force: false, by: 'alice' } as const;
    world.setOption(true);
    world.until(() => stops(world).length === 1, 60, 1_000);
    world.tell({ ...plan, verb: 'interrupt' });
    world.wait(60);
    expect(stops(world)).toHaveLength(1);
    expect(world.isWhole()).toBe(true);
    world.tell({ ...plan, verb: 'continue' });
    world.reach('peers');
  });

  it('restarts a single member only by force', () => {
    const world = worldThatIs('open', 1);
    world.setOption(true);
    world.wait(20);
    expect(stops(world)).toEqual([]);
    expect(world.waits()).toContain('run etcd-mesos tls enable --force');
    world.command('enable', true);
    world.reach('peers');
  });

  it('takes the setup back from a member that cannot start with it', () => {
    const world = worldThatIs('open');
    world.cannotStart = (seat) => stageOf(seat) !== 'open';
    world.setOption(true);
    world.wait(30);
    expect(stops(world)).toHaveLength(1);
    world.setOption(false);
    world.command('disable');
    world.wait(3);
    expect([...world.stored.values()].map(({ setup }) => setup.stage)).toEqual(['open']);
  });
});

describe('the certificate authority', () => {
  it('is replaced with both trusted, until no client needs the old one', () => {
    const world = worldThatIs('closed');
    issue(world, {});
    world.command('rotate-ca');
    world.until(() => grantsOf(world).some((grant) => grant?.authority === 'ca-2'), 100, 1_000);
    expect(stops(world)).toHaveLength(3);
    world.wait(60);
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-1,ca-2'));
    expect(world.waits()).toContain('waiting for bob');
    expect(phasesOf(world).slice(0, 3)).toEqual([
      'trust-both COMPLETE',
      'renew IN_PROGRESS',
      'drop-old PENDING',
    ]);
    issue(world, { authority: 'ca-2' });
    world.reach('closed');
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-2'));
    expect(world.record.tls?.authorities).toMatchObject([{ id: 'ca-2' }]);
  });

  it('is replaced while a move waits for room', () => {
    const world = worldThatIs('closed');
    world.offersFit = false;
    world.maintenance.set(world.seat('etcd-1').agentId, world.nowMs);
    world.command('rotate-ca');
    world.wait(120);
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-2'));
  });

  it('does not sign while a member that is being moved still runs without trusting it', () => {
    const world = worldThatIs('closed');
    world.refuse.add('prepare');
    world.maintenance.set(world.seat('etcd-1').agentId, world.nowMs);
    world.command('rotate-ca');
    world.wait(60);
    expect(world.record.tls?.signer?.id).toBe('ca-1');
    expect(world.waits()).toContain('waiting for etcd-1 to be replaced');
    world.refuse.clear();
    world.reach('closed');
    expect(world.record.tls?.authorities).toMatchObject([{ id: 'ca-2' }]);
  });

  it('is replaced without its key, but not unasked', () => {
    const world = worldThatIs('closed');
    world.held = [];
    world.wait(60);
    expect(world.held).toEqual([]);
    world.command('rotate-ca');
    world.reach('closed');
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-2'));
  });

  it('locks a client out only with the --force of rotate-ca', () => {
    const world = worldThatIs('closed');
    issue(world, {});
    world.tell({ kind: 'tls', verb: 'rotate-ca', force: false, interrupt: true, by: 'alice' });
    for (const verb of ['close', 'enable'] as const)
      expect(world.command(verb, true).outcome).toBe('already');
    world.wait(120);
    expect(world.waits()).toContain('waiting for bob');
    expect(world.command('rotate-ca', true).message).toContain('locked out');
    expect(parseRecord(serializeRecord(world.record))).toEqual(world.record);
    world.reach('closed');
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-2'));
  });

  it('is not replaced, and gives certificates that are valid now, if the scheduler’s clock is years ahead', () => {
    const world = worldThatIs('closed');
    world.wallJumpMs = 0.9 * AUTHORITY_LIFETIME_MS;
    world.wait(10);
    expect(world.record.tls).toMatchObject({ wantsAuthority: false, authorities: [{ id: 'ca-1' }] });
    for (const grant of grantsOf(world)) expect(grant?.issuedAtMs).toBeLessThanOrEqual(world.nowMs + 10);
    expect(clockWarningsOf({ record: world.record, observation: world.observe(0) })).toMatchObject([
      { code: 'clock-differs', message: expect.stringContaining('the clock of the scheduler’s host is') },
    ]);
  });

  it('is not replaced unasked if it is the operator’s own', () => {
    const world = worldThatIs('closed');
    world.held = world.held.map((one) => ({ ...one, isGiven: true }));
    world.step(0.99 * AUTHORITY_LIFETIME_MS);
    world.reach('closed');
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-1'));
    expect(world.command('rotate-ca', true).outcome).toBe('refused');
    for (const [given, outcome] of [
      [{ id: 'ca-1', notAfterMs: Number.MAX_SAFE_INTEGER }, 'refused'],
      [{ id: 'ca-2', notAfterMs: world.nowMs - 1 }, 'refused'],
      [{ id: 'ca-2', notAfterMs: world.nowMs + LIFETIME_MS }, 'done'],
    ] as const) {
      world.spec = { ...world.spec, tls: { isRequired: true, lifetimeMs: LIFETIME_MS, given } };
      expect(world.command('rotate-ca').outcome).toBe(outcome);
    }
  });

  it('is replaced unasked before it ends', () => {
    const world = worldThatIs('closed');
    world.step(0.81 * AUTHORITY_LIFETIME_MS);
    world.reach('closed');
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-2'));
  });
});

describe('the operator’s authority', () => {
  const abandon = (world: TlsWorld) =>
    world.tell({ kind: 'tls', verb: 'rotate-ca', force: false, abandon: true, by: 'alice' });
  const snapshotOf = (world: TlsWorld) => ({
    record: world.record,
    observation: world.observe(0),
    atMs: world.nowMs,
  });
  const give = (world: TlsWorld, id: string, problem: string | null = null): void => {
    const notAfterMs = world.nowMs + AUTHORITY_LIFETIME_MS;
    const given = { id, notAfterMs, problem, pki: { edition: 'new', notAfterMs, isIntermediate: true } };
    world.spec = { ...world.spec, tls: { isRequired: true, lifetimeMs: LIFETIME_MS, given } };
  };
  const reissue = (world: TlsWorld, chainMs = AUTHORITY_LIFETIME_MS): void => {
    const pki = { edition: 'new', notAfterMs: world.nowMs + chainMs, isIntermediate: true };
    world.held = world.held.map((one) => ({ ...one, isGiven: true, pki }));
  };
  /** The certificate in the record ends after this time, and the stored one is its renewal. */
  const renew = (world: TlsWorld, leftMs: number): void => {
    Object.assign(world.record.tls?.authorities[0] ?? {}, { notAfterMs: world.nowMs + leftMs });
    reissue(world);
  };

  it('is loaded by one round of restarts after a renewal, and the holders of ca.pem are named', () => {
    const world = worldThatIs('closed');
    world.step(2 * LIFETIME_MS);
    world.reach('closed');
    issue(world, {});
    renew(world, 600_000);
    world.step();
    expect(phasesOf(world)[0]).toBe('reload-ca PENDING');
    world.reach('closed');
    expect(stops(world)).toHaveLength(3);
    expect(parseRecord(serializeRecord(world.record))).toEqual(world.record);
    for (const { authorities } of world.stored.values()) expect(authorities).toMatchObject(world.held);
    expect(String(tlsWarningsOf(snapshotOf(world)).at(-1)?.message)).toContain(
      'the ca.pem that bob got ends in',
    );
    expect(tlsViewOf(snapshotOf(world), world.spec).notices).toMatchObject([{ code: 'ca-pem-outdated' }]);
  });

  it.for(['consent', 'expiry'])('restarts a single member for a renewal only after the %s', (cause) => {
    const world = worldThatIs('closed', 1);
    renew(world, cause === 'expiry' ? 60_000 : LIFETIME_MS);
    world.wait(50);
    expect(stops(world)).toEqual([]);
    expect(world.waits()).toContain('tls rotate-ca --interrupt');
    if (cause === 'consent')
      world.tell({ kind: 'tls', verb: 'rotate-ca', force: false, interrupt: true, by: 'alice' });
    world.reach('closed');
    expect(stops(world)).toHaveLength(1);
  });

  it('delivers a new chain without a restart, and warns of its end', () => {
    const world = worldThatIs('closed');
    reissue(world, LIFETIME_MS);
    expect(world.step().deliveries).toHaveLength(3);
    world.wait(20);
    expect(stops(world)).toEqual([]);
    expect(String(tlsWarningsOf(snapshotOf(world))[0]?.message)).toContain(
      'the chain of your own CA ends in',
    );
  });

  it('is not rotated to with a problem, and announces the end of the old ca.pem otherwise', () => {
    const world = worldThatIs('closed');
    give(world, 'ca-2', 'etcd refuses it');
    expect(world.command('rotate-ca', true)).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('etcd refuses it'),
    });
    give(world, 'ca-2');
    expect(world.command('rotate-ca').message).toContain('the old ca.pem stops working');
    expect(tlsViewOf(snapshotOf(world), world.spec).notices).toMatchObject([{ code: 'ca-pem-outdated' }]);
  });

  it('reaches no member if its problem is found after the rotation has begun', () => {
    const world = worldThatIs('closed');
    world.command('rotate-ca');
    world.step();
    reissue(world);
    give(world, 'ca-2', 'etcd refuses it');
    world.wait(60);
    expect(stops(world)).toEqual([]);
    expect(world.waits()).toContain('rotate-ca --abandon');
  });

  it('is abandoned without a restart if the members refuse it', () => {
    const world = worldThatIs('closed');
    world.delivers = false;
    world.command('rotate-ca');
    world.until(() => world.record.disruption?.begun === true, 60, 1_000);
    abandon(world);
    world.delivers = true;
    world.reach('closed');
    expect(stops(world)).toEqual([]);
  });

  it.for([0, 1, 2, 3, 4, 5])('is abandoned after %i restarts, however often that is asked', (count) => {
    const world = worldThatIs('closed');
    world.command('rotate-ca');
    world.until(() => stops(world).length === count, 200, 1_000);
    expect([abandon(world).outcome, abandon(world).outcome]).toEqual(['done', 'already']);
    world.reach('closed');
    expect(trustedBy(world)).toEqual(Array(3).fill('ca-1'));
    expect(grantsOf(world).map((grant) => grant?.authority)).toEqual(Array(3).fill('ca-1'));
  });

  it('stays trusted after it was abandoned, until its clients have moved back', () => {
    const world = worldThatIs('closed');
    world.command('rotate-ca', true);
    world.until(() => world.record.tls?.signer?.id === 'ca-2', 100, 1_000);
    issue(world, { authority: 'ca-2' });
    abandon(world);
    world.wait(60);
    expect(world.waits()).toContain('waiting for bob to get a certificate of the former authority');
  });
});
