import { execFile } from 'node:child_process';
import { chown } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { PreparedTask } from './executor-protocol.ts';

const LOOK_UP_MS_MAX = 10_000;

/** As Mesos does, gives the sandbox and the top folder of each volume to the task's user, and nothing within them. */
export async function giveToUser({ spec, sandbox }: PreparedTask): Promise<PreparedTask['owner']> {
  const { user } = spec.command;
  if (user === undefined) return undefined;

  const lookUp = promisify(execFile)('getent', ['passwd', user], { timeout: LOOK_UP_MS_MAX });
  const { stdout } = await lookUp.catch(() => {
    throw new Error(`Failed to chown directory to '${user}': No such user '${user}'`);
  });
  const [, , uid, gid] = stdout.split(':');
  const owner = { uid: Number(uid), gid: Number(gid) };

  for (const folder of [sandbox, ...spec.volumes.map(({ hostPath }) => hostPath)])
    await chown(folder, owner.uid, owner.gid);
  return owner;
}
