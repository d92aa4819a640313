import { parseHttpAddress, portOf } from '../../base/http-address.ts';
import { OLD_URLS_MAX } from '../record/move.ts';
import { matching, type OptionKind, pathKind, splitList } from './option-kinds.ts';
import { option } from './option-spec.ts';

const oldUrlsKind: OptionKind<readonly string[]> = {
  name: 'URLs',
  isList: true,
  accepts: `a comma-separated list of up to ${OLD_URLS_MAX} client URLs with their ports, such as https://10.0.0.1:2379`,
  schema: matching(/^https?:\/\/[^,@\s]+(, ?https?:\/\/[^,@\s]+)*$/),
  parse: (text) => {
    const parts = splitList(text);
    const urls = parts.flatMap((part) => {
      const url = /^https?:\/\/[^/]+:\d+\/?$/i.test(part) ? parseHttpAddress(part, 0) : null;
      if (url === null) return [];
      // A parsed URL drops the ports 80 and 443, and without a port an etcd client means 2379.
      return `${url.protocol}//${url.hostname}:${portOf(url)}`;
    });
    return urls.length === parts.length && urls.length <= OLD_URLS_MAX ? { value: [...new Set(urls)] } : null;
  },
  format: (value) => value.join(','),
};

/** The scheduler and the proxy both have these. */
export const MOVE_OPTIONS = {
  moveFrom: option({
    name: 'move-from',
    group: 'move',
    kind: oldUrlsKind,
    whenAbsent: 'a new cluster starts at once',
    about:
      'Client URLs of a running etcd 3.4 or later. It serves the clients until `etcd-mesos move-in cut-over` brings ' +
      'them and its data here. See docs/migrate.md.',
  }),
  moveFromCaFile: option({
    name: 'move-from-ca-file',
    group: 'move',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'the public CAs',
    about: 'PEM file with the CA of the etcd at --move-from.',
  }),
  moveFromCertificateFile: option({
    name: 'move-from-certificate-file',
    group: 'move',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'that etcd asks for no certificate',
    about: 'PEM file with a client certificate for the etcd at --move-from.',
  }),
  moveFromKeyFile: option({
    name: 'move-from-key-file',
    group: 'move',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'the key is in --move-from-certificate-file',
    about: 'PEM file with the key of that certificate, without a passphrase.',
  }),
};
export const MOVE_KEYS = Object.keys(MOVE_OPTIONS) as readonly (keyof typeof MOVE_OPTIONS)[];
