import { type ApiOptions, createApi } from '../../../src/framework/api/api.ts';
import type { BackupSource } from '../../../src/framework/api/api-backup.ts';
import type { SubmitCommand } from '../../../src/framework/api/api-commands.ts';
import type { AccessPolicy, Gate } from '../../../src/framework/api/api-guard.ts';
import type { RecoverySource } from '../../../src/framework/api/api-recovery.ts';
import { createMetrics } from '../../../src/framework/view/metrics.ts';
import { singleToken } from '../../../src/protocol/api/api-tokens.ts';
import type { OfferReport } from '../../../src/protocol/api/offer-report.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import type { PrefixReport } from '../../../src/protocol/orders.ts';
import { silentLogger } from '../../silent-logger.ts';

export const FAR = { remoteAddress: '10.9.9.9' };
export const NEAR = { remoteAddress: '127.0.0.1' };
export const GENERATED = { token: singleToken('the-generated-token'), file: '/state/api-1.token' };
/** Makes a request from {@link NEAR} one of the service's own user. */
export const AS_OWNER = { headers: { authorization: `Bearer ${GENERATED.token.secret}` } };
export const LEADS = { role: 'leader', leader: 'http://10.0.0.8:23400', terms: 1 } as const;
export const TARBALL = new TextEncoder().encode('a tarball');

export const REPORT: PrefixReport = {
  kind: 'measure-space',
  keys: 2,
  bytes: 30,
  complete: true,
  lastKey: null,
  prefixes: [{ prefix: '/registry/', keys: 2, bytes: 30 }],
};

export const NO_FULLS: BackupSource['fulls'] = { ask: () => null, outcome: () => Promise.resolve(null) };
type Recoveries = Pick<RecoverySource, 'reports' | 'resolveRestore'>;
export const NO_RECOVERIES: Recoveries = {
  reports: () => Promise.resolve([]),
  resolveRestore: ({ to, epoch }) =>
    Promise.resolve({ point: { epoch: epoch ?? 1, target: to }, revision: '17', atMs: null }),
};
export const ACCEPTED: SubmitCommand = () => Promise.resolve({ outcome: 'done', message: 'accepted' });

/** The gate of a scheduler without TLS and roles, unless `policy` says otherwise. */
export function gateOf(
  token: string | null,
  policy: Partial<AccessPolicy> = {},
  audit: Gate['audit'] = () => undefined,
): Gate {
  const single =
    token === null
      ? ({ tokens: [], configured: 'none' } as const)
      : ({ tokens: [singleToken(token)], configured: 'single' } as const);
  const generated = policy.configured === 'roles' ? null : GENERATED;
  return { policy: () => Promise.resolve({ ...single, generated, tls: 'open', ...policy }), audit };
}

export function apiOf(
  view: PublishedView | null,
  {
    offers = { summaries: [], explanations: [] },
    ...others
  }: { offers?: OfferReport } & Partial<Omit<ApiOptions, 'offers'>> = {},
) {
  return createApi({
    view: () => view,
    offers: () => offers,
    metrics: createMetrics(),
    submit: ACCEPTED,
    measure: () => Promise.resolve({ slot: 'etcd-1', report: REPORT }),
    fulls: NO_FULLS,
    ...NO_RECOVERIES,
    liveness: () => LEADS,
    artifacts: [
      {
        name: 'etcd-mesos.tar.gz',
        sizeBytes: TARBALL.byteLength,
        sha256: 'ab'.repeat(32),
        open: () => new Blob([TARBALL]).stream(),
      },
    ],
    gate: gateOf(null),
    logger: silentLogger,
    ...others,
  });
}

export const get = async (view: PublishedView | null, path: string, init: RequestInit = {}) =>
  await apiOf(view).request(path, init, FAR);
export const bodyOf = async (view: PublishedView | null, path: string): Promise<unknown> =>
  await (await get(view, path)).json();

export const FORMING: Partial<PublishedView> = {
  endpoints: { client: [], peer: [] },
  epoch: null,
  health: { state: 'forming', voters: 0, healthyVoters: 0, leader: null },
  blocked: [{ code: 'waits-for-offers', slot: 'etcd-0', message: 'no offer has 8 cpus: 4 are missing' }],
};

export const PHASE: PublishedView['plans'][number]['phases'][number] = {
  id: 'p1',
  name: 'etcd',
  status: 'WAITING',
  strategy: 'serial',
  steps: [{ id: 's1', name: 'etcd-0:[server]', status: 'PENDING', message: 'etcd-0' }],
};
