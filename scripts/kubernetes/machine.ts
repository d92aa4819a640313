import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, existsSync } from 'node:fs';
import path from 'node:path';

/* Hosts for Kubernetes nodes on one machine. They are network namespaces on the bridge of private-machine.sh. */

/** Runs the command that follows in a private machine, which ends when the calling process does. */
export const IN_PRIVATE_MACHINE = [
  'setpriv',
  '--pdeathsig',
  'TERM',
  path.join(import.meta.dirname, 'private-machine.sh'),
] as const;
export const isInPrivateMachine = process.env['PRIVATE_MACHINE_CGROUPS'] !== undefined;

const NETWORK = '198.18.0';
/** The hosts reach the private machine's loopback ports at this address. */
export const HUB_ADDRESS = `${NETWORK}.1`;

const KUBERNETES = 'kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl';
/** The Debian package of each other program. */
const PACKAGES = {
  containerd: 'containerd',
  ctr: 'containerd',
  runc: 'runc',
  busybox: 'busybox-static',
  ip: 'iproute2',
  iptables: 'iptables',
  curl: 'curl',
  jq: 'jq',
  openssl: 'openssl',
  pkill: 'procps',
  setpriv: 'util-linux',
};
const CNI_FOLDERS = ['/opt/cni/bin', '/usr/lib/cni', '/usr/libexec/cni'];

/** Lists what this machine lacks to run nodes, and where to get it. */
export function missingForNodes(kubernetesDirectory: string): readonly string[] {
  const missing = [
    ...KUBERNETES.split(' ')
      .filter((name) => !existsSync(path.join(kubernetesDirectory, name)))
      .map((name) => `${name} (https://kubernetes.io/releases/download/)`),
    ...Object.entries(PACKAGES)
      .filter(([name]) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0)
      .map(([name, debian]) => `${name} (Debian's package ${debian})`),
  ];
  if (!CNI_FOLDERS.some((folder) => existsSync(path.join(folder, 'ptp'))))
    missing.push("the CNI plugins (Debian's package containernetworking-plugins)");
  if (process.getuid?.() !== 0) return [...missing, 'the rights of root'];
  if (missing.length > 0 || isInPrivateMachine) return missing;
  const [program, ...args] = IN_PRIVATE_MACHINE;
  const { status, stderr } = spawnSync(program, [...args, 'true'], { encoding: 'utf8' });
  return status === 0 ? [] : [`the right to create namespaces, mounts and cgroups (${stderr.trim()})`];
}

export interface Host {
  readonly address: string;
  /** Runs the command that follows in the host's network. */
  readonly enter: readonly string[];
  /** A place for the host's own files. */
  readonly directory: string;
}

const hosts = new Map<string, Host>();

/**
 * Returns the host of this name, and creates it at the first call. Its name resolves to its address.
 * @param isIsolated whether it has a network namespace. If not, it has only an address, and shares the loopback.
 */
export function hostOf(name: string, isIsolated: boolean): Host {
  const known = hosts.get(name);
  if (known !== undefined) return known;
  if (!isInPrivateMachine) throw new Error('hosts can be created only inside private-machine.sh');
  const ip = (command: string): unknown => execFileSync('ip', command.split(' '));
  const number = hosts.size + 2;
  const address = `${NETWORK}.${number}`;
  if (isIsolated) {
    ip(`netns add ${name}`);
    ip(`link add host${number} up master hub type veth peer name eth0 netns ${name}`);
    ip(`-n ${name} link set lo up`);
    ip(`-n ${name} link set eth0 up`);
    ip(`-n ${name} address add ${address}/24 dev eth0`);
    ip(`-n ${name} route add default via ${HUB_ADDRESS}`);
  } else ip(`address add ${address}/24 dev hub`);
  appendFileSync('/etc/hosts', `${address} ${name}\n`);
  const enter = isIsolated ? ['nsenter', `--net=/run/netns/${name}`] : [];
  const host = { address, enter, directory: `/run/machine/${name}` };
  hosts.set(name, host);
  return host;
}

/** Lets an isolated host reach the private machine's loopback ports at their own addresses, apart from these. */
export function shareLoopback(name: string, ownPorts: readonly number[]): void {
  const script = `echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet
    iptables -t nat -F
    iptables -t nat -A OUTPUT -p tcp -m multiport --dports ${ownPorts.join()} -j RETURN
    iptables -t nat -A OUTPUT -p tcp -d 127.0.0.0/24 -j NETMAP --to 198.19.0.0/24
    iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE`;
  const [program = '', ...args] = hostOf(name, true).enter;

  execFileSync(program, [...args, 'sh', '-ec', script]);
}
