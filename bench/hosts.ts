import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { findProgram } from '../test/needs.ts';
import { MissingRequirement } from './harness.ts';

/*
 * Hosts on one machine, whose links can be limited. Each has a loopback address and a Unix group. The group tells which
 * host has opened a connection, because the kernel gives all of them the source 127.0.0.1.
 */

export interface Host {
  readonly address: string;
  /** The words that run a command on this host. */
  readonly prefix: readonly string[];
}

const NUMBERS = [1, 2, 3, 4, 5];
const THIS_MACHINE: Host = { address: '127.0.0.1', prefix: [] };
/** Four packets of the loopback device, or 2 ms at 1 Gbit/s. */
const BURST = '256k';
const CHAINS = [
  'add table hosts',
  'add set hosts distant { type inet_service; }',
  'add chain hosts source { type nat hook postrouting priority 100; }',
  'add chain hosts receiver { type filter hook postrouting priority 200; }',
  // The receiver's queue makes a packet forget its connection, and tracking it again would clash with that.
  'add chain hosts arrival { type filter hook prerouting priority raw; }',
  'add rule hosts arrival notrack',
];

const addressOf = (number: number): string => `127.0.1.${number}`;
const groupOf = (number: number): number => 4200 + number;

let hasOwnNetwork = false;

/** Without {@link enterOwnNetwork}, all hosts are the same. */
export function hostAt(index: number): Host {
  if (!hasOwnNetwork) return THIS_MACHINE;

  const number = NUMBERS[index];
  if (number === undefined) throw new Error(`there are only ${NUMBERS.length} hosts`);

  const prefix = [programOf('setpriv'), `--regid=${groupOf(number)}`, '--clear-groups'];
  return { address: addressOf(number), prefix };
}

export const hostAddresses = (): string[] => [THIS_MACHINE.address, ...NUMBERS.map(addressOf)];

/** Starts this program again in a new network namespace, so that no rule reaches other programs or outlives the run. */
export function enterOwnNetwork(): void {
  if (process.getuid?.() !== 0) throw new MissingRequirement('a limited link needs root');

  // Only a new namespace has no address at all.
  if (Object.keys(networkInterfaces()).length > 0)
    process.execve?.(programOf('unshare'), ['unshare', '--net', ...process.argv]);

  run('ip', '-batch', ['link set lo up', 'link add received up type ifb']);
  run('nft', '--file', [...CHAINS, ...NUMBERS.flatMap(rulesOf)]);
  // A packet that has passed the receiver's queue is routed anew, as if it came from outside.
  for (const name of ['route_localnet', 'accept_local'])
    writeFileSync(`/proc/sys/net/ipv4/conf/all/${name}`, '1');
  hasOwnNetwork = true;
}

/** Hosts reach this port of 127.0.0.1 over their links. Any other counts as their own. */
export function makeDistant(port: number): void {
  if (hasOwnNetwork) run('nft', '--file', [`add element hosts distant { ${port} }`]);
}

/** Limits what each host sends, and what it receives, while `work` runs. 0 is no limit. */
export async function withLinks<T>(megabits: number, work: () => Promise<T>): Promise<T> {
  if (megabits === 0) return await work();
  if (!hasOwnNetwork) throw new Error('a link can be limited only in a network of its own');

  const limit = `htb rate ${megabits}mbit burst ${BURST} cburst ${BURST} quantum 65536`;
  run('tc', '-batch', [
    'qdisc add dev lo root handle 1: htb',
    'qdisc add dev received root handle 2: htb',
    'qdisc add dev lo ingress',
    'filter add dev lo ingress protocol ip u32 match u32 0 0 action mirred egress redirect dev received',
    ...NUMBERS.flatMap((number) => [
      `class add dev lo parent 1: classid 1:${number} ${limit}`,
      `filter add dev lo parent 1: protocol ip u32 match ip src ${addressOf(number)} flowid 1:${number}`,
      `class add dev received parent 2: classid 2:${number} ${limit}`,
    ]),
  ]);

  try {
    return await work();
  } finally {
    run('tc', '-batch', ['qdisc del dev lo ingress', 'qdisc del dev lo root', 'qdisc del dev received root']);
  }
}

/**
 * A packet's source address chooses the sender's class, and its priority the receiver's. The receiver of an answer is
 * known only to connection tracking. The priority 1:0 passes both queues, which is for a host that talks to itself.
 */
function rulesOf(number: number): readonly string[] {
  const address = addressOf(number);
  return [
    `add rule hosts source meta skgid ${groupOf(number)} ip daddr ${addressOf(0)}/24 snat to ${address}`,
    `add rule hosts source meta skgid ${groupOf(number)} tcp dport @distant snat to ${address}`,
    `add rule hosts receiver ip daddr ${address} meta priority set 2:${number}`,
    `add rule hosts receiver ct direction reply ct reply ip daddr ${address} meta priority set 2:${number}`,
    `add rule hosts receiver ct original ip daddr ${address} ct reply ip daddr ${address} meta priority set 1:0`,
  ];
}

function run(program: string, fileOption: string, lines: readonly string[]): void {
  execFileSync(programOf(program), [fileOption, '-'], { input: `${lines.join('\n')}\n` });
}

function programOf(name: string): string {
  const path = findProgram(name);
  if (path === null) throw new MissingRequirement(`a limited link needs ${name}`);
  return path;
}
