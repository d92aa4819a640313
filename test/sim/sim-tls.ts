import { DeliveryError, type MemberCredentials, type TlsDelivery } from '../../src/member/credentials.ts';
import type { CertificateRequest } from '../../src/protocol/tls/authority.ts';
import type { MemberTls } from '../../src/protocol/tls/member-tls.ts';
import {
  createMemoryAuthorities,
  type MemoryAuthorities,
  readMemoryCertificate,
} from './memory-authorities.ts';
import { swapHosts } from './swapped-hosts.ts';
import type { VirtualClock } from './virtual-clock.ts';
import { SLEEP_MS_MAX } from './virtual-clock.ts';

/**
 * The TLS files of all volumes, and the handshakes between their users. As in etcd, a certificate is read at every
 * handshake and the trusted authorities only at the start. The model is harsher than etcd in two ways: an expiry also
 * breaks open connections, and no authority vouches for its successor.
 */
export interface SimTls {
  readonly authorities: MemoryAuthorities;
  /** Opens the credentials on a volume, for one supervisor. */
  credentials(host: string, volumePath: string): MemberCredentials;
  /** Reads the files that etcd's `--trusted-ca-file` belongs to. Returns `null` if they do not exist. */
  load(host: string, caFile: string): TlsParty | null;
  /** Whether both sides accept each other's certificates now. */
  accept(one: TlsParty | null, other: TlsParty | null): boolean;
  /** Exchanges the files of two hosts. */
  swap(one: string, other: string): void;
  /** Deletes the keys and certificates on a host. */
  loseFiles(host: string): void;
  /** Makes every delivery to these hosts fail, and no other. */
  refuseOn(hosts: readonly string[]): void;
  /** Listeners that are called when the outcome of a handshake may have changed. */
  readonly onChange: Set<() => void>;
}

export interface TlsParty {
  readonly trusted: readonly string[];
  certificate(): CertificateRequest;
  /** The supervisor of this etcd, which always uses the current files. */
  supervisor(): TlsParty;
}

interface Files {
  readonly publicKey: string;
  readonly state: MemberTls;
  readonly certificate: CertificateRequest;
  readonly trusted: readonly string[];
}

export function createSimTls(clock: VirtualClock): SimTls {
  const volumes = new Map<string, Files>();
  const onChange = new Set<() => void>();
  let keys = 0;
  let refusing: readonly string[] = [];
  const changed = (): void => {
    for (const listener of onChange) listener();
  };
  const isValid = ({ notBeforeMs, notAfterMs }: CertificateRequest): boolean =>
    notBeforeMs <= clock.wallMs() && clock.wallMs() < notAfterMs;
  const load = (host: string, caFile: string): TlsParty | null => {
    const loaded = volumes.get(`${host}:${caFile}`);
    if (loaded === undefined) return null;
    const party: TlsParty = {
      trusted: loaded.trusted,
      certificate: () => (volumes.get(`${host}:${caFile}`) ?? loaded).certificate,
      supervisor: () => load(host, caFile) ?? party,
    };
    return party;
  };
  return {
    authorities: createMemoryAuthorities(clock),
    credentials: (host, volumePath) => {
      const path = `${volumePath}/tls.pem`;
      const place = `${host}:${path}`;
      keys += 1;
      const publicKey = volumes.get(place)?.publicKey ?? `key-${keys}`;
      return {
        publicKey: () => publicKey,
        stored: () => volumes.get(place)?.state ?? null,
        load: () => Promise.resolve(),
        restoreFiles: () => Promise.resolve(),
        files: () => ({ key: path, server: path, peer: path, ca: path, revocationList: path }),
        keyDescriptor: () => undefined,
        store: async (delivery) => {
          await clock.sleep(2);
          if (refusing.includes(host)) throw new DeliveryError('the simulation refuses it');
          const files = withDelivery(volumes.get(place), delivery, publicKey);
          if (files === undefined) return;
          volumes.set(place, files);
          changed();
          const leftMs = files.certificate.notAfterMs - clock.wallMs();
          // No run lasts as long as the longest sleep.
          if (leftMs > 0 && leftMs < SLEEP_MS_MAX) void clock.sleep(leftMs + 1).then(changed);
        },
      };
    },
    load,
    accept: (one, other) =>
      trustEachOther(one, other) &&
      [one, other].every((party) => party !== null && isValid(party.certificate())),
    swap: (one, other) => swapHosts(volumes, one, other),
    loseFiles: (host) => {
      for (const place of volumes.keys()) if (place.startsWith(`${host}:`)) volumes.delete(place);
    },
    refuseOn: (hosts) => {
      refusing = hosts;
    },
    onChange,
  };
}

export function trustEachOther(one: TlsParty | null, other: TlsParty | null): boolean {
  if (one === null || other === null) return false;
  return (
    one.trusted.includes(other.certificate().authority) && other.trusted.includes(one.certificate().authority)
  );
}

function withDelivery(held: Files | undefined, delivery: TlsDelivery, publicKey: string): Files | undefined {
  const { state, certificates } = delivery;
  const certificate = certificates === null ? held?.certificate : readMemoryCertificate(certificates.peer);
  if (certificate === undefined && state.setup.stage === 'open') return undefined;
  if (certificate?.publicKey !== publicKey) throw new DeliveryError('no certificate for this key');
  const trusted = state.authorities.map(({ id }) => id);
  return { publicKey, state, certificate, trusted: trusted.length > 0 ? trusted : (held?.trusted ?? []) };
}
