/** Returns the principal for an `Authorization` header, or `null` if the credentials are invalid. */
export type Authenticator = (authorization: string) => string | null;

/**
 * A group of master endpoints for which authentication can be enabled. `changes` is the part of `readwrite` that changes
 * something, which Apache Mesos cannot tell apart.
 */
export type Realm = 'scheduler' | 'readonly' | 'readwrite' | 'changes';

export interface MasterAuthentication {
  readonly authenticate: Authenticator;
  /** The realms that require authentication. */
  readonly realms: ReadonlySet<Realm>;
}

export function createBasicAuthenticator(secrets: ReadonlyMap<string, string>): Authenticator {
  return (authorization) => {
    const encoded = /^Basic +(\S+)$/i.exec(authorization)?.[1];
    if (encoded === undefined) return null;
    const decoded = Buffer.from(encoded, 'base64').toString('utf8');
    const colon = decoded.indexOf(':');
    const principal = decoded.slice(0, Math.max(colon, 0));
    return colon > 0 && secrets.get(principal) === decoded.slice(colon + 1) ? principal : null;
  };
}

/**
 * Accepts tokens in both the DC/OS format (`token=…`) and the standard format (`Bearer …`).
 * @param principalOf returns the token's principal, or `null` if the token is invalid
 */
export function createTokenAuthenticator(principalOf: (token: string) => string | null): Authenticator {
  return (authorization) => {
    const token = /^(?:token=|Bearer +)(\S+)$/i.exec(authorization)?.[1];
    return token === undefined ? null : principalOf(token);
  };
}

export function anyAuthenticator(authenticators: readonly Authenticator[]): Authenticator {
  return (authorization) => {
    for (const authenticate of authenticators) {
      const principal = authenticate(authorization);
      if (principal !== null) return principal;
    }
    return null;
  };
}

/** Returns `refused` for missing or wrong credentials. The principal is `null` if authentication is not required. */
export function principalOf(
  authentication: MasterAuthentication | null,
  realm: Realm | null,
  authorization: string | undefined,
): { readonly principal: string | null } | 'refused' {
  if (authentication === null || realm === null || !authentication.realms.has(realm))
    return { principal: null };
  const principal = authorization === undefined ? null : authentication.authenticate(authorization);
  return principal === null ? 'refused' : { principal };
}
