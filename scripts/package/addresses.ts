import { VERSION } from '../../src/base/build.ts';
import { hideCredentials } from '../../src/base/hide-credentials.ts';
import { OPTIONS } from '../../src/protocol/options/options.ts';
import type { Downloads } from './universe-files.ts';

export type Addresses = Pick<Downloads, 'url' | 'image'>;

/** Validates `--assets` and `--image`. The image name defaults to the host and path of the URL. */
export function parseAddresses(assets: string, image?: string): Addresses {
  const url = URL.parse(assets);
  if (url !== null && url.username + url.password !== '') {
    throw new Error(
      '--assets must not contain credentials, because every user of the cluster can see the URL',
    );
  }
  // The URL is printed in shell commands and in an nginx configuration, so it must not need quoting.
  if (url === null || !/^https?:\/\/[\w.:[\]-]+\/[\w./~+-]*$/.test(url.href)) {
    throw new Error(
      `--assets is "${hideCredentials(assets)}"; it must be an http or https URL such as https://downloads.example/etcd, ` +
        'with no query and only letters, digits and . _ ~ + - / in its path',
    );
  }
  const folder = url.pathname.replace(/\/+$/, '');
  if (folder.endsWith('/repo.json')) {
    throw new Error(`--assets is "${assets}"; it must be the URL of the directory, without repo.json`);
  }
  const name = image ?? `${url.host}${folder.toLowerCase()}/etcd-mesos:${VERSION}`;
  const { kind } = OPTIONS.artifactImage;
  // Without a dot or a port, the host would be mistaken for a user on Docker Hub.
  if (image === undefined && (kind.parse(name) === null || !/[.:]|^localhost$/.test(url.host))) {
    throw new Error(`no image name can be derived from "${assets}"; set --image to ${kind.accepts}`);
  }
  // Mesos pulls over plain HTTP only from port 80, and from the agent itself.
  const isAgentItself = ['localhost', '127.0.0.1'].includes(url.hostname);
  if (image === undefined && url.protocol === 'http:' && url.port !== '' && !isAgentItself) {
    throw new Error(
      `no image name can be derived from "${assets}", because Mesos would use HTTPS on that port; set --image`,
    );
  }
  if (kind.parse(name) === null)
    throw new Error(`--image is "${hideCredentials(name)}"; it must be ${kind.accepts}`);
  return { url: url.origin + folder, image: name.trim() };
}
