import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { chmod, lstat, rm } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { promisify } from 'node:util';
import { describeError, hasCode } from '../../base/errors.ts';
import { StartError } from '../start-error.ts';

/**
 * Listens at a Unix socket that only this user and root can use. Replaces a socket that a killed process has left
 * behind, but no other file. Rejects with a {@link StartError}.
 * @param flag the option that sets the path
 */
export async function listenAtPath(server: Server, path: string, flag: string): Promise<void> {
  try {
    await removeIfStale(path, flag);
    // `listen` binds before it returns, so the socket is private from its first moment.
    const umask = process.umask(0o077);
    try {
      // Node.js would take a bare number for a port.
      server.listen({ path: path.startsWith('/') ? path : `./${path}`, exclusive: true });
    } finally {
      process.umask(umask);
    }
    await once(server, 'listening');
  } catch (cause) {
    if (cause instanceof StartError) throw cause;
    throw new StartError('cannot-listen', `cannot listen at ${path}: ${describeError(cause)}`, {
      cause,
      hint: `Check ${flag}. The directory must exist, and this user must be able to write to it.`,
    });
  }
}

const GROUP_LOOKUP_MS_MAX = 30_000;

/** Lets a group use the socket too. Rejects with a {@link StartError}. */
export async function shareSocket(path: string, group: string): Promise<void> {
  try {
    // Node.js cannot look a group up by its name.
    await promisify(execFile)('chgrp', ['--', group, path], { timeout: GROUP_LOOKUP_MS_MAX });
    await chmod(path, 0o660);
  } catch (cause) {
    throw new StartError(
      'cannot-listen',
      `cannot give ${path} to the group ${group}: ${describeError(cause)}`,
      {
        cause,
        hint: 'Check --socket-group. The proxy’s user must be a member of that group.',
      },
    );
  }
}

async function removeIfStale(path: string, flag: string): Promise<void> {
  const found = await lstat(path).catch(() => null);
  if (found === null) return;
  if (!found.isSocket())
    throw new StartError('cannot-listen', `${path} exists and is not a socket`, { hint: `Check ${flag}.` });
  const probe = connect({ path });
  try {
    await once(probe, 'connect');
  } catch (error) {
    if (!hasCode(error, 'ECONNREFUSED', 'ENOENT')) throw error;
    return await rm(path, { force: true });
  } finally {
    probe.destroy();
  }
  throw new StartError('port-in-use', `another process listens at ${path}`, {
    hint: `Use another ${flag}, or stop the other process.`,
  });
}
