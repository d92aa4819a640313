import { DAY_MS, SECOND_MS } from '../../base/duration.ts';
import { credentialKind, durationKind, mastersKind, pathKind, textKind } from './option-kinds.ts';
import { flag, key, option, variable } from './option-spec.ts';

const WORD = /^[^\s]{1,200}$/;

export const MASTER_OPTIONS = {
  masterUrls: option({
    name: 'master',
    group: 'usual',
    kind: mastersKind,
    about:
      'Addresses of the Mesos masters. The scheduler follows redirects to the leading master. To look ' +
      'up the leading master in ZooKeeper, use the `zk://` address from the masters’ `--zk` flag.',
    aliases: [variable('MESOS_MASTER'), key('mesos.master')],
  }),
  masterTimeoutMs: option({
    name: 'master-timeout',
    group: 'mesos',
    kind: durationKind(0, DAY_MS),
    initial: 30 * SECOND_MS,
    about:
      'How long the scheduler waits at startup for a Mesos master and for ZooKeeper before it exits with ' +
      'code 3. Use 0 to wait forever. After its first subscription, the scheduler retries indefinitely.',
  }),
  principal: option({
    name: 'principal',
    group: 'mesos',
    holds: 'credential',
    kind: textKind(WORD, 'text without spaces'),
    whenAbsent: 'the service account if there is one, else <framework-name>-principal',
    about: 'Mesos principal of the framework and its reservations.',
    changes: 'never',
    aliases: [flag('mesos-authentication-principal')],
  }),
  secretFile: option({
    name: 'secret-file',
    group: 'mesos',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'the scheduler does not authenticate',
    about: 'File with the principal’s secret, for masters that require HTTP Basic authentication.',
    aliases: [flag('mesos-authentication-secret-file')],
  }),
  serviceAccount: option({
    name: 'service-account-file',
    group: 'mesos',
    holds: 'credential',
    kind: credentialKind,
    whenAbsent: 'no service account',
    about:
      'File with the JSON secret of a DC/OS service account. The account name is used as the ' +
      'principal. DCOS_SERVICE_ACCOUNT_CREDENTIAL may contain either a path or the JSON itself.',
    aliases: [variable('DCOS_SERVICE_ACCOUNT_CREDENTIAL')],
  }),
  masterCaFile: option({
    name: 'master-ca-file',
    group: 'mesos',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'only the system’s CAs are trusted',
    about:
      'PEM file with CA certificates for HTTPS connections to the masters and the login service. They are ' +
      'trusted in addition to the system CAs.',
  }),
} as const;
