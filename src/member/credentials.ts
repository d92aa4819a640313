import type { EtcdTlsFiles } from '../etcd/arguments.ts';
import type { OrderBody } from '../protocol/orders.ts';
import type { MemberTls } from '../protocol/tls/member-tls.ts';

export type TlsDelivery = (OrderBody & { readonly kind: 'tls' })['args'];

/** A member's private key, its certificates and its TLS state. They are kept on its volume. */
export interface MemberCredentials {
  /** Base64-encoded SPKI DER. Once read, it stays the same for the life of the supervisor. */
  publicKey(): string;
  /**
   * `null` if nothing was ever delivered, or if the volume's copy is damaged. Its grant names another key if the seal
   * did not open. In each case, the scheduler delivers it again.
   */
  stored(): MemberTls | null;
  /** Reads the volume's copy, unless that was done before. Rejects with a `VolumeError`. */
  load(): Promise<void>;
  /** Rewrites any file that is missing or was changed, because etcd would lock everyone out. Never rejects. */
  restoreFiles(): Promise<void>;
  /** Rejects with a {@link DeliveryError} or a `VolumeError`. */
  store(delivery: TlsDelivery): Promise<void>;
  files(): EtcdTlsFiles;
  /** The open file with the plain key, which etcd must inherit. There is none while the member has no certificates. */
  keyDescriptor(): number | undefined;
}

/** A `tls` order does not give this member usable certificates. */
export class DeliveryError extends Error {
  override readonly name = 'DeliveryError';
}
