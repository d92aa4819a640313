import { randomUUID } from 'node:crypto';
import type { Clock, Logger } from '../../base/ports.ts';
import { createLogin, type Login } from '../../etcd/login.ts';
import type { EtcdPassword } from '../../framework/members/password-delivery.ts';
import { openRenewable } from '../machine/renewable.ts';
import { readPassword } from '../machine/secret-file.ts';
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

  let id = randomUUID();
  const password = await openRenewable(
    {
      read: () => readPassword(file),
      refreshMs: REFRESH_MS,
      onChange: () => {
        id = randomUUID();
        log.info('the password of etcd’s user root has changed', { file });
      },
      onProblem: (error) => log.warn('the last password of etcd stays in use', { error }),
    },
    clock,
  );

  const login = createLogin(() => ({ password: password.current(), voterUrl: null }), clock);
  return {
    id: () => {
      // Only a request for the password makes a new one known.
      password.current();
      return id;
    },
    sealFor: (publicKey) => seal(password.current(), publicKey),
    forgetTokens: login.forget,
    login,
  };
}
