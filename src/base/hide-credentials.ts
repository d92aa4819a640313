/**
 * Removes the user, the password and the query from anything that looks like an address, even an invalid one. A login
 * may hold any character, so all between the scheme and the last `@` goes. An image's digest is no login.
 */
export function hideCredentials(text: string): string {
  const scheme = /^[^:@]*:?\/\//.exec(text)?.[0] ?? '';
  const login = scheme === '' ? /^[^:]*:.*@(?!sha256:)/s : /^.*@/s;
  const rest = text.slice(scheme.length).replace(login, '…@');
  return `${scheme}${rest}`.replace(/(:\/\/[^?]*\?).+/s, '$1…');
}
