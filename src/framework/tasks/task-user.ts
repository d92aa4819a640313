import { lineOf } from '../../base/shell-quote.ts';
import { accountOf, OWN_USER, ownIdOf } from '../../protocol/member-user.ts';
import { TASK_EXIT } from '../../protocol/task-exit.ts';

/* Runs a task under the cluster's own ID. See `docs/contributing/decisions/0013-the-members-user.md`. */

export interface TaskUser {
  /** The account as which Mesos starts the task. */
  readonly account: string;
  /** The words that go before the task's command. Empty if the task stays with its account. */
  readonly prefix: readonly string[];
}

/** @param folders what the task writes to, as Mesos gives it to the account */
export function taskUserOf(user: string, cluster: string, folders: readonly string[]): TaskUser {
  const account = accountOf(user);
  if (user !== OWN_USER) return { account, prefix: [] };

  const id = ownIdOf(cluster);
  const script = [
    // A task from an image begins in the image's working directory.
    `cd "$MESOS_SANDBOX" || exit ${TASK_EXIT.noOwnUser}`,
    `become='setpriv --reuid ${id} --regid ${id} --clear-groups --no-new-privs'`,
    // A missing volume is for the supervisor to report.
    ...folders.map((folder) => `chown ${id}:${id} ${folder}`),
    `$become sh -c 'cd "$0"' "$PWD" || exit ${TASK_EXIT.noOwnUser}`,
    'exec $become "$@"',
  ];
  return { account, prefix: ['/bin/sh', '-c', script.join('\n'), 'sh'] };
}

/** Returns a shell script that runs `script` as the user. */
export function scriptAs({ prefix }: TaskUser, script: string): string {
  if (prefix.length === 0) return script;

  const words = [...prefix, 'sh', '-c', script];
  return `exec ${lineOf(words)}`;
}
