import { CodedError } from '../../base/errors.ts';

/** The options do not lead to the etcd at `--endpoints`, and waiting would not change that. */
export class EtcdAccessError extends CodedError<
  /** An option lacks another that it needs. */
  | 'incomplete'
  /** The URL has `http` for a server with TLS, or the reverse. */
  | 'wrong-scheme'
  /** The server's certificate is from another CA, is for another name, or has expired. */
  | 'untrusted-server'
  /** The server wants a client certificate, and has got none that it accepts. */
  | 'certificate-refused'
  /** The port is etcd's, but is not for clients. */
  | 'wrong-port'
  | 'not-etcd'
  | 'too-old'
  | 'wrong-password'
  /** etcd's authentication is enabled, and no user with the role root was given. */
  | 'no-rights'
  | 'several-clusters'
> {}
