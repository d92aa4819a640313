import { randomUUID } from 'node:crypto';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { createLogin, type Login } from '../../etcd/login.ts';
import type { EtcdPassword } from '../../framework/members/password-delivery.ts';
import { readPassword } from '../machine/secret-file.ts';
import { sharedRead } from '../machine/shared-read.ts';
import { seal } from './sealed-password.ts';

export interface PasswordFile extends EtcdPassword {
  /** For the scheduler's own connections to etcd. */
  readonly login: Login;
}

const REFRESH_MS = 1_000;

/**
 * Reads the password of etcd's user root, and keeps reading it while it is asked for. If the file becomes unusable, the
 * last password stays in use. Rejects with a `StartError`.
 */
export async function openPasswordFile(
  file: string | null,
  clock: Clock,
  log: Logger,
): Promise<PasswordFile | undefined> {
  if (file === null) return undefined;
  let known = { password: await readPassword(file), id: randomUUID() };
  let readAtMs = clock.monotonicMs();
  let problem: string | null = null;
  const read = sharedRead(clock, async () => await readPassword(file));
  const refresh = async (): Promise<void> => {
    try {
      const password = await read();
      problem = null;
      if (password === known.password) return;
      known = { password, id: randomUUID() };
      log.info('the password of etcd’s user root has changed', { file });
    } catch (error) {
      if (problem !== describeError(error)) log.warn('the last password of etcd stays in use', { error });
      problem = describeError(error);
    }
  };
  const current = (): typeof known => {
    if (clock.monotonicMs() - readAtMs >= REFRESH_MS) {
      readAtMs = clock.monotonicMs();
      void refresh();
    }
    return known;
  };
  const login = createLogin(() => ({ password: current().password, voterUrl: null }), clock);
  return {
    id: () => current().id,
    sealFor: (publicKey) => seal(known.password, publicKey),
    forgetTokens: login.forget,
    login,
  };
}
