import type { OptionGroup } from './option-headings.ts';
import { pathKind } from './option-kinds.ts';
import { option } from './option-spec.ts';

const credentialFile = (name: string, group: OptionGroup, about: string, whenAbsent: string) =>
  option({ name, group, holds: 'credential', kind: pathKind, whenAbsent, about });

export const ACCESS_OPTIONS = {
  apiRolesFile: credentialFile(
    'api-roles-file',
    'api',
    'File with further API tokens, one `TOKEN NAME ROLE` on each line. The roles are read, operate, destroy and proxy. ' +
      'Changes to the file apply at once. With this file, no token is generated for root and the service’s user.',
    'there is only one token, which has all rights',
  ),
  apiCertificateFile: credentialFile(
    'api-certificate-file',
    'api',
    'PEM file with your own certificate for the API, followed by its chain. The API’s port then also serves HTTPS. ' +
      'A renewed file is used without a restart.',
    'the API has HTTPS only on a cluster with TLS, with a certificate from the cluster’s CA',
  ),
  apiKeyFile: credentialFile(
    'api-key-file',
    'api',
    'PEM file with the key of --api-certificate-file.',
    'the key is in --api-certificate-file',
  ),
  etcdPasswordFile: credentialFile(
    'etcd-password-file',
    'login',
    'File with the password of etcd’s user root, for a cluster that has etcd’s authentication but no TLS. ' +
      'Changes to the file apply within seconds.',
    'the framework is root by its certificate, if the cluster has TLS',
  ),
};
