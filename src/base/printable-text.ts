const SHOWN_CHARACTERS_MAX = 200;

/**
 * Makes untrusted text safe to print on a terminal. Replaces every character that could break the line, move the
 * cursor, change colours or reverse the text direction.
 */
export function printable(text: string): string {
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '�');
}

/** A copy of the value in which all strings are {@link printable}. */
export function printableAll<T>(value: T): T {
  if (typeof value === 'string') return printable(value) as T;
  if (Array.isArray(value)) return value.map(printableAll) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, printableAll(inner)])) as T;
}

/** Escapes unprintable characters in JSON text (for example as `\\u202e`). See {@link printable}. */
export function printableJson(json: string): string {
  return json.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (found) =>
    found === '\n'
      ? found
      : Array.from({ length: found.length }, (_, at) => escapeOf(found.charCodeAt(at))).join(''),
  );
}

const escapeOf = (unit: number): string => `\\u${unit.toString(16).padStart(4, '0')}`;

/** Shortens a server's response to one line. If the response is HTML, returns its first line of text. */
export function responseExcerpt(answer: string): string {
  const isPage = /^\s*<(!doctype|html)/i.test(answer);
  const lines = isPage ? answer.replace(/<[^<>]*>/g, ' ').split('\n') : [answer];
  return excerpt((lines.find((line) => /\w/.test(line)) ?? '').replace(/\s+/g, ' ').trim());
}

/** Truncates and sanitizes untrusted text so that it can be quoted in a message. */
export function excerpt(text: string): string {
  const rest = text.length - SHOWN_CHARACTERS_MAX;
  return printable(rest <= 0 ? text : `${text.slice(0, SHOWN_CHARACTERS_MAX)}… (${rest} more characters)`);
}

/** Matches unusual whitespace and zero-width characters, which never belong in a name or a secret. */
const INVISIBLE = /[\p{Cf}\u00A0\u2000-\u200A\u2028\u2029\u202F\u205F\u3000]/u;

/** Returns the code point of the first invisible character, such as `U+00A0`, or `null` if there is none. */
export function invisibleIn(text: string): string | null {
  const [found] = INVISIBLE.exec(text) ?? [];
  if (found === undefined) return null;
  return `U+${(found.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
}
