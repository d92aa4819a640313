import { quote } from '../base/shell-quote.ts';

/** Lies beside an app's keys on an agent, and names their service, such as `/etcd`. */
export const SERVICE_NAME_FILE = 'service-name';

export const deliverCommand = (directory = 'DIRECTORY'): string =>
  `etcd-mesos deliver --config ${quote(directory)}`;

export const removalCommand = (directory = 'DIRECTORY'): string =>
  `etcd-mesos remove-keys --config ${quote(directory)}`;

export const removalAdvice = (directory?: string): string =>
  `The scheduler's keys and its user stay on its hosts. Once it is gone, run: ${removalCommand(directory)}`;

/** For whoever does not know where the configuration directory is. */
export const DELIVERY_ADVICE = `To deliver the keys, run this where the configuration directory is: ${deliverCommand()}`;

/** Mesos fails a task before its program runs if the agent lacks the app's user, or the folder of a volume. */
export const NO_SUCH_USER = /No such user/;
export const MISSING_PATH = /Path '(.+)' in HOST_PATH volume does not exist/;

/** Returns advice for a task that has ended with this message, if its agent may have had no delivery. */
export function undeliveredAdviceFor(message: string): readonly string[] {
  if (!NO_SUCH_USER.test(message) && !MISSING_PATH.test(message)) return [];
  return [`That agent may lack the keys, or a mount. ${DELIVERY_ADVICE}`];
}
