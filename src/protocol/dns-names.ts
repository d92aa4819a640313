/** Builds a framework's DNS names. Mesos-DNS and DC/OS use the same naming rules but different domains. */

/**
 * The tasks' names in Mesos-DNS. They match etcd's SRV lookups, such as `_etcd-server._tcp`. etcd's clients take
 * `_etcd-client._tcp` for plain HTTP, and `_etcd-client-ssl._tcp` for TLS.
 */
export const DISCOVERY = {
  server: 'etcd-server',
  client: 'etcd-client',
  tlsClient: 'etcd-client-ssl',
} as const;

/**
 * The SRV protocol names for a member's client and supervisor ports, as in `_etcd-server._supervisor`. These ports
 * cannot be published under `tcp`, because etcd expects only peer ports in `_etcd-server._tcp`.
 */
export const PORT_PROTOCOL = { client: 'client', supervisor: 'supervisor' } as const;

/** The virtual IP (VIP) that DC/OS load-balances across the members. Its port is independent of the member ports. */
const VIP = { name: 'client', port: 2379 } as const;
/** The default domain of Mesos-DNS. */
export const MESOS_DOMAIN = 'mesos';
export const VIP_DOMAIN = 'l4lb.thisdcos.directory';
/** The maximum length of a DNS label (RFC 1123). */
const LABEL_LENGTH_MAX = 63;

/** The port label that adds a member to the virtual IP (VIP). All members must use the same label to share one VIP. */
export const VIP_LABEL = { key: 'VIP_0', value: `${VIP.name}:${VIP.port}` } as const;

/** Returns the domain for `--discovery-srv`. For example, `/prod/k8s-a/etcd` becomes `prodk8s-aetcd.mesos`. */
export function discoveryDomainOf(frameworkName: string): string {
  return `${domainOf(frameworkName)}.${MESOS_DOMAIN}`;
}

/** Returns the host and port of the client VIP, which exists only on DC/OS. */
export function vipOf(frameworkName: string): string {
  return `${vipHostOf(frameworkName)}:${VIP.port}`;
}

export function vipHostOf(frameworkName: string): string {
  return `${VIP.name}.${domainOf(frameworkName)}.${VIP_DOMAIN}`;
}

/** The names of the scheduler if it is the Marathon app that is named like the framework. The package gives it the VIP. */
export function schedulerNamesOf(frameworkName: string): readonly string[] {
  const app = frameworkName.split('/').map(labelOf).filter(Boolean).reverse().join('-');
  const vip = `api.${domainOf(frameworkName)}.marathon.${VIP_DOMAIN}`;
  return [discoveryDomainOf(frameworkName), `${app}.marathon.${MESOS_DOMAIN}`, vip];
}

/** Converts a framework name to a domain. Dots separate DNS labels, and slashes are dropped. */
function domainOf(frameworkName: string): string {
  return frameworkName
    .split('.')
    .map(labelOf)
    .filter((label) => label !== '')
    .join('.');
}

/** Converts text to a lowercase DNS label. Dots and underscores become dashes; invalid characters are dropped. */
function labelOf(part: string): string {
  const label = part
    .toLowerCase()
    .replaceAll(/[._]/g, '-')
    .replaceAll(/[^a-z0-9-]/g, '')
    .replace(/^-+/, '');
  return label.slice(0, LABEL_LENGTH_MAX).replace(/-+$/, '');
}
