import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Clock } from '../../base/ports.ts';
import { DRAFT_SUFFIX, replaceFile } from '../../member/durable-file.ts';
import { tokenFileNameOf } from '../../protocol/api/generated-token.ts';
import { readTokenFile } from '../http/generated-token.ts';
import { sharedRead } from '../machine/shared-read.ts';
import { isInSandbox } from '../state/sandbox.ts';

export interface TokenPlace {
  readonly port: number;
  readonly stateDir: string;
  /** Set if this process is a Mesos task. */
  readonly sandbox: string | undefined;
}

/** The file of a generated token. Only this user and root can read it. */
export interface TokenFile {
  /** Writes the file unless it is there, and returns its path. */
  keep(): Promise<string>;
  /** Never rejects, because the token ends with the process anyway. */
  remove(): Promise<void>;
}

export function createTokenFile(token: string, place: TokenPlace, clock: Clock): TokenFile {
  const name = tokenFileNameOf(place.port);
  const inState = path.resolve(place.stateDir, name);
  let folder: string | null = null;

  const keepInState = sharedRead(clock, async () => {
    if (!(await holds(inState, token))) await storeToken(inState, token);
    return inState;
  });

  const keepInTemporary = sharedRead(clock, async () => {
    if (folder !== null && (await holds(path.join(folder, name), token))) return path.join(folder, name);

    await removeFolder();
    const parent = (await isInSandbox(tmpdir(), place.sandbox)) ? '/tmp' : tmpdir();
    folder = await mkdtemp(path.resolve(parent, 'etcd-mesos-token-'));
    await storeToken(path.join(folder, name), token);
    return path.join(folder, name);
  });

  const removeFolder = async (): Promise<void> => {
    if (folder !== null) await rm(folder, { recursive: true, force: true });
    folder = null;
  };

  const removeFromState = sharedRead(clock, async () => {
    if (await holds(inState, token)) await rm(inState);
  });

  return {
    // An agent serves every file of a sandbox, including its volumes. Elsewhere, commands must also work while the
    // state's disk is full or hangs.
    keep: () => (place.sandbox ? keepInTemporary() : keepInState().catch(keepInTemporary)),
    remove: async () => void (await Promise.allSettled([removeFromState(), removeFolder()])),
  };
}

async function holds(file: string, token: string): Promise<boolean> {
  return (await readTokenFile(file)) === token;
}

async function storeToken(file: string, token: string): Promise<void> {
  // Other users may be able to write to the directory, so the draft is a new file.
  await rm(file + DRAFT_SUFFIX, { force: true });
  await replaceFile(file, `${token}\n`, 'wx');
}
