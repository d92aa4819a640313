/** Holds the password of etcd's user root. It is never written to a file, so each new task gets it from the scheduler. */
export interface PasswordHolder {
  /** The key to which the scheduler encrypts the password. */
  readonly publicKey: string;
  /** The ID of the last delivery, or `null` if there was none. */
  id(): string | null;
  /** Throws if the password was not encrypted to this holder's key. */
  store(delivery: { readonly id: string; readonly sealed: string; readonly voterUrl: string | null }): void;
}
