import { CodedError } from '../base/errors.ts';

/** A request from or to the proxy has failed. Except for `new-epoch`, the proxy retries and shows the error in its status. */
export class ProxyError extends CodedError<
  /** A source does not know the framework or its members. */
  | 'not-found'
  /** A source has described another framework. */
  | 'wrong-framework'
  /** A source has described another cluster of the same name. */
  | 'wrong-cluster'
  | 'bad-response'
  /** The members require TLS, and the proxy has no valid certificate. */
  | 'no-certificate'
  /** Another epoch serves than the one in the proxy's --one-epoch. */
  | 'new-epoch'
  /** `etcd-mesos proxy status` cannot reach the proxy. */
  | 'unreachable'
> {}

/** The scheduler has refused a proxy's token. */
export class RevokedError extends CodedError<
  /** The token gets no certificate until `etcd-mesos tls readmit`. */
  'revoked'
> {
  readonly tokenName: string;
  constructor(tokenName: string) {
    super('revoked', `the proxies of ${tokenName} were revoked`);
    this.tokenName = tokenName;
  }
}
