import { CodedError } from '../base/errors.ts';

/**
 * A failed request to a Mesos master. The codes `refused-*`, `framework-removed` and `failed-over` are permanent.
 * Retrying cannot help until an operator or another scheduler has fixed the cause.
 */
export class MesosError extends CodedError<
  | 'bad-master-address'
  | 'no-master'
  | 'untrusted-master'
  | 'connection-lost'
  | 'heartbeat-missed'
  | 'redirect-loop'
  | 'malformed-record'
  | 'record-too-large'
  | 'body-too-large'
  | 'not-mesos'
  | 'not-subscribed'
  | 'bad-call'
  | 'login-failed'
  | 'refused-login'
  | 'refused-unauthenticated'
  | 'refused-forbidden'
  | 'refused-subscription'
  | 'framework-removed'
  | 'failed-over'
  | 'timeout'
  | 'aborted'
> {}

const FINAL_CODES: ReadonlySet<string> = new Set<MesosError['code']>([
  'refused-login',
  'refused-unauthenticated',
  'refused-forbidden',
  'refused-subscription',
  'framework-removed',
  'failed-over',
]);

/** Whether the error is permanent, so that retrying cannot help. See {@link MesosError}. */
export function isFinal(error: MesosError): boolean {
  return FINAL_CODES.has(error.code);
}

/** Whether the master denied access (status 401 or 403). */
export function isAccessDenied(error: unknown): boolean {
  return (
    error instanceof MesosError &&
    (error.code === 'refused-forbidden' || error.code === 'refused-unauthenticated')
  );
}
