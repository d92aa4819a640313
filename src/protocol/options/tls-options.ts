import { SECOND_MS, YEAR_MS } from '../../base/duration.ts';
import { choiceKind, durationKind, pathKind } from './option-kinds.ts';
import { option } from './option-spec.ts';

export const TLS_OPTIONS = {
  tls: option({
    name: 'tls',
    group: 'usual',
    kind: choiceKind(['off', 'required']),
    whenAbsent: 'required for a new cluster; an existing cluster stays as it is',
    about:
      'Whether clients and peers need a certificate from the cluster’s certificate authority. A running ' +
      'cluster also serves clients without TLS until `etcd-mesos tls close`, and keeps TLS until `etcd-mesos tls disable`.',
  }),
  tlsCaCertificateFile: option({
    name: 'tls-ca-certificate-file',
    group: 'tls',
    holds: 'key',
    kind: pathKind,
    whenAbsent: 'the scheduler makes the CA',
    about:
      'PEM file with your own CA, a root or an intermediate, and its chain. A new cluster uses it, and a running ' +
      'one after `etcd-mesos tls rotate-ca`. It must sign for nothing but this cluster. See docs/security.md.',
  }),
  tlsCaKeyFile: option({
    name: 'tls-ca-key-file',
    group: 'tls',
    holds: 'key',
    kind: pathKind,
    whenAbsent: 'the key is in --tls-ca-certificate-file',
    about: 'PEM file with the RSA or ECDSA key of that CA, without a passphrase.',
  }),
  tlsLifetimeMs: option({
    name: 'tls-lifetime',
    group: 'tls',
    kind: durationKind(5 * SECOND_MS),
    initial: YEAR_MS,
    about:
      'How long the certificates of members, schedulers and proxies are valid. They are renewed after a third ' +
      'of this time, without a restart.',
  }),
};
