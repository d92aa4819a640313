import type { RootPassword } from '../../etcd/login.ts';
import type { PasswordHolder } from '../../member/password-holder.ts';
import { createSealingKey } from './sealed-password.ts';

/** Holds the password of etcd's user root in a supervisor's memory. */
export function createPasswordHolder(): PasswordHolder & { readonly secret: () => RootPassword | null } {
  const key = createSealingKey();
  let held: (RootPassword & { readonly id: string }) | null = null;
  return {
    publicKey: key.publicKey,
    id: () => held?.id ?? null,
    secret: () => held,
    store({ id, sealed, voterUrl }) {
      held = { id, voterUrl, password: key.open(sealed) };
    },
  };
}
