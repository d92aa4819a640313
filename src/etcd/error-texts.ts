import { hasCode } from '../base/errors.ts';
import { EtcdError } from './port.ts';

/** Standard gRPC status codes. */
const CANCELLED = 1;
const DEADLINE_EXCEEDED = 4;
const INTERNAL = 13;
const UNAVAILABLE = 14;
const UNIMPLEMENTED = 12;

const EMPTY_USER_NAME = 'user name is empty';
const EMPTY_GRPC_NOTE = /\. Resolution note: $/;

/**
 * etcd's errors can be told apart only by their messages (`api/v3rpc/rpctypes/error.go`, identical in 3.4 to 3.7). The
 * first matching substring wins, so more specific entries must come first.
 */
const TEXTS: readonly (readonly [text: string, code: EtcdError['code']])[] = [
  ['unhealthy cluster', 'unhealthy-cluster'],
  ['not enough started members', 'unhealthy-cluster'],
  ['too many learner members', 'too-many-learners'],
  ['promote a learner member which is in sync', 'learner-not-ready'],
  ['can only promote a learner member', 'not-a-learner'],
  ['rpc not supported for learner', 'refused-on-learner'],
  ['member not found', 'member-not-found'],
  ['member ID already exist', 'member-exists'],
  ['Peer URLs already exists', 'peer-url-exists'],
  ['no leader', 'no-leader'],
  ['leader changed', 'no-leader'],
  ['not leader', 'not-leader'],
  ['downgrade job in progress', 'downgrade-enabled'],
  ['no inflight downgrade job', 'no-downgrade'],
  ['request timed out', 'timeout'],
  ['database space exceeded', 'no-space'],
  ['corrupt cluster', 'corrupt-cluster'],
  [EMPTY_USER_NAME, 'needs-user'],
  ['invalid auth token', 'needs-user'],
  ['revision of auth store is old', 'needs-user'],
  ['revision in header is old', 'needs-user'],
  ['permission denied', 'denied'],
  ['user name not found', 'denied'],
  ['authentication failed', 'wrong-password'],
  ['authentication is not enabled', 'auth-disabled'],
  ['required revision has been compacted', 'compacted'],
  ['required revision is a future revision', 'future-revision'],
  ['request is too large', 'request-too-large'],
  ['too many operations in txn', 'request-too-large'],
  ['grpc: received message larger than max', 'request-too-large'],
  ['requested lease not found', 'lease-not-found'],
  ['message larger than max', 'answer-too-large'],
];

/**
 * Converts a failed gRPC call to an `EtcdError`.
 * @param detail the gRPC status message, which contains etcd's error text after `etcdserver: `
 */
export function etcdErrorOf(call: string, code: number, detail: string, cause: unknown): EtcdError {
  const known = TEXTS.find(([text]) => detail.includes(text));
  const reason = detail === '' ? `gRPC status ${code}` : detail.replace(EMPTY_GRPC_NOTE, '');
  // Add an explanation, because etcd's own message ("user name is empty") does not state the cause.
  const why =
    known?.[1] === 'needs-user'
      ? 'etcd authentication is enabled, but etcd-mesos cannot log in as root: '
      : '';
  const message = `${call}: ${why}${reason}`;

  // gRPC's own error repeats the detail after the status, so `describeError` would show it twice.
  const status = detail === '' ? cause : Object.assign(new Error(reason), { code });
  return new EtcdError(known?.[1] ?? byStatus(code), message, { cause: status });
}

/**
 * Whether a failed read still proves that the cluster has a quorum. etcd returns authentication and corruption errors
 * only after a quorum has confirmed the read. `etcdctl endpoint health` also treats "permission denied" as healthy.
 */
export function provesQuorum(detail: string): boolean {
  return ['permission denied', EMPTY_USER_NAME, 'corrupt cluster'].some((text) => detail.includes(text));
}

/** Whether the server speaks gRPC, and does not know the method. */
export function isUnimplemented(error: unknown): boolean {
  return error instanceof EtcdError && hasCode(error.cause, String(UNIMPLEMENTED));
}

function byStatus(code: number): EtcdError['code'] {
  switch (code) {
    case CANCELLED:
      return 'aborted';
    case DEADLINE_EXCEEDED:
      return 'timeout';
    case UNAVAILABLE:
      return 'unavailable';
    case INTERNAL:
    case UNIMPLEMENTED:
      return 'protocol';
    default:
      return 'other';
  }
}
