import { option, sentences } from '../base/message.ts';
import { responseExcerpt } from '../base/printable-text.ts';
import { MesosError } from './errors.ts';

export const NOT_A_MASTER_HINT =
  'Check that the address points to a Mesos master (its default port is 5050).';

/** Converts an HTTP error response to a MesosError. The message quotes an excerpt of `body`. */
export function refusalOf(base: string, status: number, body: string): MesosError {
  const text = responseExcerpt(body);
  const message = `${base} returned status ${status}${text === '' ? '' : `: ${text}`}`;
  switch (status) {
    case 400:
      return new MesosError('bad-call', message);
    case 401:
      return new MesosError('refused-unauthenticated', message, {
        hint: 'The master requires authentication, and the credentials are missing or invalid.',
      });
    case 403:
      return new MesosError('refused-forbidden', message, {
        hint: 'The credentials are valid, but the master’s ACLs do not allow this request.',
      });
    case 500:
    case 502:
    case 503:
    case 504:
      return new MesosError('no-master', message, {
        hint: 'The master is starting, recovering or waiting for a leader election. This is usually temporary.',
      });
    default:
      return new MesosError('not-mesos', `${message} (unexpected from a Mesos master)`, {
        hint: NOT_A_MASTER_HINT,
      });
  }
}

/**
 * Converts an ERROR event to a MesosError. The event has no error code, so its text is matched against the messages in
 * Mesos's `src/master/master.cpp`.
 * @param isSubscribed whether this stream has already delivered SUBSCRIBED
 */
export function errorOfEvent(text: string, isSubscribed: boolean): MesosError {
  const message = `the master reports: ${text}`;
  if (/framework has been removed|completed framework/i.test(text)) {
    return new MesosError('framework-removed', message, {
      hint: 'Mesos removed this framework and killed its tasks after a teardown or an expired failover timeout.',
    });
  }
  if (/framework failed over/i.test(text)) {
    return new MesosError('failed-over', message, {
      hint: 'Another scheduler has subscribed with the same framework ID. Only one can be subscribed at a time.',
    });
  }
  // Report a lost connection, so that the scheduler resubscribes. If the problem is permanent, the new subscription
  // fails too.
  if (isSubscribed) return new MesosError('connection-lost', message);
  // The master could not check permissions, perhaps because an external authorizer is down.
  if (/^Authorization failure/.test(text)) {
    return new MesosError('no-master', message, {
      hint: 'The master cannot reach its authorizer at the moment. This is usually temporary.',
    });
  }
  const isOtherPrincipal = /changing framework's principal/i.test(text);
  return new MesosError('refused-subscription', message, {
    ...(isOtherPrincipal ? { hint: OTHER_PRINCIPAL_HINT } : {}),
  });
}

const OTHER_PRINCIPAL_HINT = sentences`A framework’s principal cannot be changed. Use the original ${option('--principal')} or service account.`;
