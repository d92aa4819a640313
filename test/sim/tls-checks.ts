import type { EtcdProcess } from './model-etcd.ts';
import { trustEachOther } from './sim-tls.ts';

/** Judges TLS by etcd's command lines and certificates alone. It knows nothing of stages or of the record. */
export class TlsChecks {
  /** The schemes that every etcd must serve to clients. The scenario sets them as the operator would expect them. */
  promised: readonly string[] = [];
  /** The schemes that no etcd may listen on. */
  forbidden: readonly string[] = [];
  /** Whether all members must be able to talk to each other. An operator may give that up with `--force`. */
  expectsLinks = true;

  /** Returns a violation, or `null`. */
  problemOf(running: readonly EtcdProcess[]): string | null {
    for (const process of running) {
      const { clientSchemes, peerScheme, name } = process.commandLine;
      const missing = this.promised.find((scheme) => !clientSchemes.includes(scheme));
      if (missing !== undefined) return `${name} does not serve ${missing} to clients that still use it`;
      const open = this.forbidden.find((scheme) => [...clientSchemes, peerScheme].includes(scheme));
      if (open !== undefined) return `${name} listens on ${open}, which is closed`;
      const stranger = running.find((other) => areMembers(process, other) && !canDial(process, other));
      if (stranger !== undefined && this.expectsLinks)
        return `${name} cannot dial ${stranger.commandLine.name}`;
    }
    return null;
  }
}

function areMembers({ data }: EtcdProcess, { data: other }: EtcdProcess): boolean {
  const isListed = data.members.has(other.memberId) && other.members.has(data.memberId);
  return data !== other && data.clusterId === other.clusterId && isListed;
}

function canDial(from: EtcdProcess, to: EtcdProcess): boolean {
  return to.commandLine.peerScheme === 'http' || trustEachOther(from.tls, to.tls);
}
