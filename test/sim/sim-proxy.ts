import { assert } from '../../src/base/assert.ts';
import { trustOf } from '../../src/framework/api/api-trust.ts';
import type { SchedulerConfig } from '../../src/framework/config.ts';
import { publishedViewOf } from '../../src/framework/view/published-view.ts';
import type { Members } from '../../src/protocol/members-port.ts';
import type { Authority } from '../../src/protocol/tls/authority.ts';
import { CertificateKeeper, type Identity } from '../../src/proxy/certificate/certificate-keeper.ts';
import { proofByMembers } from '../../src/proxy/certificate/member-proof.ts';
import { createMemberChecks } from '../../src/proxy/members/member-checks.ts';
import { askMember } from '../../src/proxy/members/member-report.ts';
import { MemberTable } from '../../src/proxy/members/member-table.ts';
import { pickMember, servesTls } from '../../src/proxy/members/routing.ts';
import { readMemoryCertificate } from './memory-authorities.ts';
import { PUBLISHER } from './sim-config.ts';
import type { SimScheduler } from './sim-scheduler.ts';
import type { TlsParty } from './sim-tls.ts';
import type { World } from './world-controls.ts';

/* The clients of a closed cluster. The proxy runs the real code that holds its certificate and chooses a member. */

export interface SimProxyOptions {
  readonly scheduler: () => ReturnType<SimScheduler['acting']>;
  readonly config: () => SchedulerConfig;
  readonly members: Members;
}

/** Says why a new connection would fail now, or returns `null`. */
export type SimClient = () => string | null;

const SELF_SIGNED = '{"id":"self-signed"}\n';

export function startSimProxy(world: World, { scheduler, config, members }: SimProxyOptions): SimClient {
  const { clock } = world;
  const log = world.story.logger('proxy');
  const { signal } = new AbortController();
  const active = () => {
    const found = scheduler();
    assert(found?.snapshot().record != null, 'no scheduler is ready');
    return found;
  };
  const keeper = new CertificateKeeper({
    ...{ clock, log, saved: null, save: () => undefined },
    readToken: async () => 'token',
    readTrust: async () => {
      const { snapshot, certificates } = active();
      const trusted = certificates.trusted();
      const canSign =
        'ca' in trusted && world.tls?.authorities.held().some(({ id }) => id === trusted.signer);
      const own = canSign ? trusted : { ca: SELF_SIGNED, signer: null };
      return trustOf(publishedViewOf(snapshot(), config(), PUBLISHER), own, trusted);
    },
    certify: async () => {
      const request = { name: 'kubernetes', by: 'kubernetes', publicKey: 'proxy', lifetimeMs: null };
      const answer = await active().certificates.issue({ ...request, kind: 'proxy' });
      assert(!('outcome' in answer), 'the scheduler refuses a certificate');
      return { ...answer, key: 'proxy' };
    },
    problemOf: (identity) => localProblemOf(identity, clock.wallMs()),
  });
  const table: MemberTable = new MemberTable({
    ...{ clock, log, saved: null, localHosts: [], zone: null },
    onNewLeader: () => undefined,
    onChange: () => checkNewMembers(),
  });
  const openEtcd = () => Promise.reject(new Error('every member has a supervisor'));
  const checkNewMembers = createMemberChecks(
    {
      ...{ clock, log, table, id: 'proxy' },
      ask: (...request) => askMember({ clock, members, openEtcd, keeper }, ...request),
      isHealthy: () => Promise.resolve(false),
      isMovingFrom: () => false,
      awaitAnswers: () => Promise.resolve(),
    },
    signal,
  );
  const greet = async (url: string, identity: Identity): Promise<void> => {
    await clock.sleep(1);
    assert(handshakeProblem(world, url, identity) === null, 'the handshake fails');
  };
  const discover = async (): Promise<void> => {
    while (!world.ended) {
      const view = scheduler()?.snapshot().endpointView;
      if (view != null) table.offerView(view, 'scheduler');
      await clock.sleep(1_000);
    }
  };
  void discover();
  void keeper.run(
    () => ({ schedulers: ['scheduler'], framework: null }),
    proofByMembers({ clock, greet }, table),
    signal,
  );
  return () => {
    const member = pickMember(table.routing(), new Set());
    if (member === null) return 'it has no member';
    const [access, identity] = [keeper.accessTo(servesTls(member)), keeper.identity()];
    if (access.kind !== 'tls' || identity === null) return `its access is ${access.kind}`;
    return handshakeProblem(world, member.address.client, identity);
  };
}

/** Judges by the certificates alone, and by the true time. */
export function handshakeProblem({ etcd, tls }: World, url: string, identity: Identity): string | null {
  const process = [...etcd.running].find(({ host }) => host === new URL(url).hostname);
  const party: TlsParty = {
    trusted: trustedBy(identity),
    certificate: () => readMemoryCertificate(identity.cert),
    supervisor: () => party,
  };
  return tls?.accept(party, process?.tls ?? null) === true ? null : `the handshake with ${url} fails`;
}

function localProblemOf(identity: Identity, nowMs: number): string | null {
  const { authority, notBeforeMs, notAfterMs } = readMemoryCertificate(identity.cert);
  const isValid = trustedBy(identity).includes(authority) && notBeforeMs <= nowMs && nowMs < notAfterMs;
  return isValid ? null : 'it is not valid';
}

function trustedBy({ ca }: Identity): string[] {
  return ca
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as Authority).id);
}
