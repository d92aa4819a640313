import { withTls } from '../../base/http-address.ts';
import { VIEW_MEMBERS_MAX } from '../../protocol/api/endpoint-view.ts';
import { DISCOVERY, PORT_PROTOCOL } from '../../protocol/dns-names.ts';
import { urlOf } from '../../protocol/launch.ts';
import { bareAddress, type MemberAddress } from '../members/address.ts';
import { ProxyError } from '../proxy-error.ts';

export interface Dns {
  /** Resolves with no records if the name does not exist, and rejects if no server responds. */
  services(name: string): Promise<readonly { readonly name: string; readonly port: number }[]>;
  /** Resolves with an IP address, or with the name itself if DNS does not know it. Rejects like `services`. */
  address(name: string): Promise<string>;
}

/**
 * Finds the members in Mesos-DNS. A member's task publishes its client and supervisor ports under one host name. The
 * standard `_etcd-client._tcp` and `_etcd-client-ssl._tcp` records are read too, because they list members that an
 * earlier release launched or that an operator added to DNS by hand.
 */
export async function findInDns(dns: Dns, domain: string): Promise<readonly MemberAddress[]> {
  const lookUp = async (service: string) => {
    const records = await dns.services(`${service}.${domain}`);
    // A target of "." means that the service is not available (RFC 2782).
    const valid = records.filter(({ name, port }) => /^\w[\w.-]*$/.test(name) && port > 0);
    return await Promise.all(
      valid
        .slice(0, VIEW_MEMBERS_MAX)
        .map(async ({ name, port }) => ({ name, url: urlOf({ host: await dns.address(name), port }) })),
    );
  };
  const [clients, supervisors, standard, secure] = await Promise.all([
    lookUp(`_${DISCOVERY.server}._${PORT_PROTOCOL.client}`),
    lookUp(`_${DISCOVERY.server}._${PORT_PROTOCOL.supervisor}`),
    lookUp(`_${DISCOVERY.client}._tcp`),
    lookUp(`_${DISCOVERY.tlsClient}._tcp`),
  ]);
  const found = new Map(standard.map(({ url }) => [url, bareAddress(url, null)]));
  for (const { name, url } of clients) {
    const supervisor = supervisors.find((record) => record.name === name);
    if (supervisor !== undefined) found.set(url, bareAddress(url, supervisor.url));
  }
  for (const { url } of secure.filter((record) => URL.canParse(record.url)))
    found.set(url, bareAddress(withTls(url), found.get(url)?.supervisor ?? null));
  const addresses = [...found.values()].filter(({ client }) => URL.canParse(client));
  if (addresses.length === 0)
    throw new ProxyError('not-found', `DNS has no SRV record _${DISCOVERY.client}._tcp.${domain}`);
  // DNS shuffles its answers.
  return addresses.sort((a, b) => a.client.localeCompare(b.client));
}
