import { execFile } from 'node:child_process';
import { once } from 'node:events';
import type { BigIntStats } from 'node:fs';
import { chmod, chown, lstat, rm, stat } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { describeError, hasCode } from '../../base/errors.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { StartError } from '../start-error.ts';

export interface SocketOptions {
  /** The option that sets the path. */
  readonly flag: string;
  /** Who else may use the socket. */
  readonly socketGroup?: string | undefined;
  readonly createServer: () => Server;
}

export interface UnixSocket {
  /**
   * Listens anew if the path no longer leads to this process, and then resolves with `true`. Rejects if clients cannot
   * connect there.
   */
  mend(): Promise<boolean>;
  close(): void;
}

/** A socket that has lost its path still serves a container that has mounted it as a file. */
const FORMER_SERVERS_MAX = 8;

/** Rejects with a {@link StartError}. */
export async function openUnixSocket(path: string, options: SocketOptions): Promise<UnixSocket> {
  const bound: { readonly server: Server; readonly file: BigIntStats }[] = [];
  const bind = async (): Promise<void> => {
    const server = options.createServer();
    try {
      await listenAtPath(server, path, options.flag);
      if (options.socketGroup !== undefined) await shareSocket(path, options.socketGroup);
      bound.push({ server, file: await lstat(path, { bigint: true }) });
    } catch (error) {
      server.close();
      throw error;
    }
  };

  await bind();
  const folder = await stat(dirname(path));

  return {
    mend: async () => {
      // The number of a socket's inode is not used again while its server is open.
      const found = await fileAt(path);
      if (bound.some(({ file }) => file.dev === found?.dev && file.ino === found.ino)) return false;

      // Closing a server deletes whatever has its path, so that must be free first.
      await removeIfStale(path, options.flag);
      if (bound.length > FORMER_SERVERS_MAX) bound.shift()?.server.close();

      if ((await makeDirectory(dirname(path))) !== undefined) {
        await chmod(dirname(path), folder.mode);
        // Only root may give a folder away.
        await chown(dirname(path), folder.uid, folder.gid).catch(() => undefined);
      }
      await bind();
      return true;
    },
    close: () => {
      for (const { server } of bound) server.close();
    },
  };
}

async function fileAt(path: string): Promise<BigIntStats | null> {
  try {
    return await lstat(path, { bigint: true });
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return null;
    throw error;
  }
}

/**
 * Listens at a Unix socket that only this user and root can use. Replaces a socket that a killed process has left
 * behind, but no other file. Rejects with a {@link StartError}.
 * @param flag the option that sets the path
 */
async function listenAtPath(server: Server, path: string, flag: string): Promise<void> {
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
async function shareSocket(path: string, group: string): Promise<void> {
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
