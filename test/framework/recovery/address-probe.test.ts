import { expect, test } from 'vitest';
import { probeAddresses } from '../../../src/framework/recovery/address-probe.ts';
import type { PortAnswer } from '../../../src/framework/recovery/recovery-ports.ts';
import { never } from '../../backup/sample-log.ts';
import { clock } from '../../wait.ts';
import { seat } from '../fixtures.ts';

const FOREIGN = { kind: 'foreign' } as const;
const PLAIN_ETCD = { kind: 'responds', clusterId: 'c1' } as const;
const holding = (publicKey: string) => ({ kind: 'responds', clusterId: null, publicKey }) as const;

test.for([
  ['has the member’s key', 'peers', 'own', FOREIGN, holding('own'), 'answers'],
  ['has another key', 'peers', 'own', FOREIGN, holding('other'), 'closed'],
  ['has a key, but the member’s is not known', 'peers', null, FOREIGN, holding('own'), 'listens'],
  ['is still plain', 'peers', 'own', PLAIN_ETCD, FOREIGN, 'answers'],
  ['still has TLS', 'clients', 'own', FOREIGN, holding('own'), 'answers'],
  ['speaks neither protocol', 'peers', 'own', FOREIGN, FOREIGN, 'closed'],
] as const)(
  'the supervisor is gone, and the peer port %s',
  async ([, stage, publicKey, http, https, state]) => {
    const grant = publicKey && { authority: 'ca', publicKey, issuedAtMs: 0, notAfterMs: 1 };
    const probe = async (url: string): Promise<PortAnswer> => {
      if (!url.endsWith('/members')) return { kind: 'refused' };
      return url.startsWith('https:') ? https : http;
    };
    const ports = {
      clock,
      members: { status: () => Promise.reject(new Error('gone')) },
      recovery: { probe },
    };
    expect(
      await probeAddresses(ports, seat({ tls: { stage, trusted: [], key: null, grant } }), 'c1', never),
    ).toBe(state);
  },
);
