/** Removes the user, the password and the query from anything that looks like an address, even an invalid one. */
export function hideCredentials(text: string): string {
  return text
    .replace(/\/\/.*@/s, '//…@')
    .replace(/^[\w.-]+:[^/,\s]+@(?!sha256:)/, '…@')
    .replace(/(:\/\/[^?]*\?).+/s, '$1…');
}
