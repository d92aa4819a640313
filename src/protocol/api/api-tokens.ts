import { secretProblem } from '../../text/secret-text.ts';

/** `operate` includes `read`, and `destroy` includes all other roles. `proxy` can only get a proxy's certificate. */
export const ROLES = ['read', 'operate', 'destroy', 'proxy'] as const;
export type Role = (typeof ROLES)[number];

export interface ApiToken {
  readonly secret: string;
  /** Appears in the audit log. It is also the etcd user of a proxy that uses this token. */
  readonly name: string;
  readonly role: Role;
}

/** The name of the single token, which is not in the roles file. */
export const SINGLE_TOKEN_NAME = 'root';
export const singleToken = (secret: string): ApiToken => ({
  secret,
  name: SINGLE_TOKEN_NAME,
  role: 'destroy',
});

export interface RolesFile {
  readonly tokens: readonly ApiToken[];
  /** Why lines were ignored. A problem never quotes the line, because any word of it could be a token. */
  readonly problems: readonly string[];
}

const SECRET_CHARACTERS_MIN = 16;
const NAME = /^[A-Za-z0-9][A-Za-z0-9._@:-]{0,63}$/;

/**
 * Parses the lines `TOKEN NAME ROLE`. Each line stands alone, so a mistake disables only its own token. The role comes
 * last, so that a line that is cut short is invalid and cannot grant a shorter token.
 */
export function parseRolesFile(text: string): RolesFile {
  const lines = text
    .split(/\r\n|\r|\n/)
    .map((line, index) => ({ number: index + 1, words: line.replace(/(^|\s)#.*/, '').match(/\S+/g) ?? [] }))
    .filter(({ words }) => words.length > 0);
  const bySecret = Map.groupBy(lines, ({ words }) => words[0]);
  const tokens: ApiToken[] = [];
  const problems: string[] = [];
  for (const { number, words } of lines) {
    const isRepeated = (bySecret.get(words[0])?.length ?? 0) > 1;
    const token = isRepeated ? 'its token is also on another line' : tokenOf(words);
    if (typeof token === 'string') problems.push(`line ${number} is ignored, because ${token}`);
    else tokens.push(token);
  }
  return { tokens, problems };
}

/** Returns the token, or the reason why the words are not one. */
function tokenOf(words: readonly string[]): ApiToken | string {
  const [secret = '', name = '', roleName] = words;
  if (words.length !== 3) return 'it does not have the three words TOKEN NAME ROLE';
  const role = ROLES.find((known) => known === roleName);
  if (role === undefined) return `its last word is none of the roles ${ROLES.join(', ')}`;
  if (secret.length < SECRET_CHARACTERS_MIN)
    return `its first word, the token, has fewer than ${SECRET_CHARACTERS_MIN} characters`;
  if (secretProblem(secret, 'header') !== null)
    return 'its token has a character that HTTP headers do not allow';
  if (!NAME.test(name)) return 'its name is not 1 to 64 letters, digits and the characters . _ @ : -';
  if (/^(["'`]).*\1$/.test(secret)) return 'its token is in quotation marks';
  if (looksGenerated(name) && !looksGenerated(secret))
    return 'its second word looks like the token, which must come first';
  return { secret, name, role };
}

/** Whether the word is a long hexadecimal number, or changes between digits and cases far more often than a name. */
function looksGenerated(word: string): boolean {
  if (word.length < SECRET_CHARACTERS_MIN) return false;
  const changes = word.match(/\d(?=[A-Za-z])|[A-Za-z](?=\d)|[a-z](?=[A-Z])/g)?.length ?? 0;
  const isHostName = /^[a-z\d]{1,12}([-.][a-z\d]{1,12})+$/.test(word);
  return /^[\da-f-]+$/i.test(word) || (!isHostName && changes >= word.length / 5);
}
