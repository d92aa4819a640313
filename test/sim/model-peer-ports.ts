/** What a host's network does to the traffic between members. Schedulers, agents and clients are not affected. */
export type PeerPort =
  | { readonly kind: 'open' }
  /** The member's own connections still carry the log, but only the leader's connection can bring a snapshot. */
  | { readonly kind: 'drops-incoming' }
  | { readonly kind: 'drops-all' }
  | { readonly kind: 'slow'; readonly snapshotMs: number };

export interface PeerPorts {
  set(host: string, port: PeerPort): void;
  /** Whether members on these hosts can exchange any packet. */
  connects(one: string, other: string): boolean;
  /** How much longer a new member's snapshot takes to reach this host, or `null` if it never does. */
  snapshotMs(host: string): number | null;
}

export function createPeerPorts(onChange: () => void): PeerPorts {
  const ports = new Map<string, PeerPort>();
  return {
    set: (host, port) => {
      ports.set(host, port);
      onChange();
    },
    connects: (one, other) => ports.get(one)?.kind !== 'drops-all' && ports.get(other)?.kind !== 'drops-all',
    snapshotMs: (host) => {
      const port = ports.get(host);
      if (port?.kind === 'slow') return port.snapshotMs;
      return port?.kind === 'drops-incoming' ? null : 0;
    },
  };
}
