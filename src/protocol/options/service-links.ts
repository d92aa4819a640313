const LINK_NAME = /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$/;
const LINK_ADDRESS = /^(tcp|udp|sctp):\/\//;

/** Kubernetes gives a pod such variables for each Service in its namespace, and a Service's name may begin with ours. */
export function isServiceLink(name: string, text: string): boolean {
  return LINK_NAME.test(name) || (name.endsWith('_PORT') && LINK_ADDRESS.test(text));
}
