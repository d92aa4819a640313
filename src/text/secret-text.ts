import { invisibleIn } from '../base/printable-text.ts';

const CHARACTERS_MAX = 16 * 1024;

/**
 * Returns `null` if the secret is valid. Otherwise returns a phrase such as "contains an invisible character". The
 * phrase may quote the offending character, but never the rest of the secret.
 * @param use `header` if the secret is sent in an HTTP header, which allows only Latin-1 characters
 */
export function secretProblem(text: string, use: 'any' | 'header'): string | null {
  if (text === '' || text.length > CHARACTERS_MAX || /\s/.test(text))
    return 'is empty, is too long or contains whitespace';
  const invisible = invisibleIn(text);
  if (invisible !== null) return `contains an invisible character, ${invisible}`;
  const [foreign] = use === 'header' ? (/[^\x21-\xFF]/u.exec(text) ?? []) : [];
  return foreign === undefined ? null : `contains ${foreign}, which is not allowed in an HTTP header`;
}
