import { expect, test } from 'vitest';
import { certificateProblemIn, type ProxyStatus } from '../../src/protocol/api/proxy-status.ts';

const TLS = { allowsPlain: false, certificate: null };
const OF_RELEASE_0_7 =
  'cannot get or renew the certificate: unexpected response from https://a/v1/tls/proxy (status 409): the proxies of kube were revoked';

test.for<[string, Pick<ProxyStatus, 'tls' | 'warnings'>, object | null]>([
  [
    'in its field',
    { tls: { ...TLS, problem: { revoked: 'kube' } }, warnings: ['any words'] },
    { revoked: 'kube' },
  ],
  ['in the words of an older proxy', { tls: TLS, warnings: [OF_RELEASE_0_7] }, { revoked: 'kube' }],
  [
    'in the words of an older scheduler',
    { tls: { ...TLS, problem: { revoked: null } }, warnings: [OF_RELEASE_0_7] },
    { revoked: 'kube' },
  ],
  ['with another cause', { tls: { ...TLS, problem: { revoked: null } }, warnings: [] }, { revoked: null }],
  ['nowhere', { tls: TLS, warnings: ['bad certificate'] }, null],
])('a proxy’s status has a problem of its certificate %s', ([, status, expected]) => {
  expect(certificateProblemIn(status)).toEqual(expected);
});
