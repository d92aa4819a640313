import { readFileSync } from 'node:fs';
import * as z from 'zod';
import { describeError, hintOf } from '../../base/errors.ts';
import { decodeText } from '../../text/decoded-text.ts';
import { parseLenientJson } from '../../text/json-text.ts';
import { ACL_OBJECTS, type AclEntity, type Acls, type Action } from '../master/access/acls.ts';
import {
  type Authenticator,
  anyAuthenticator,
  createBasicAuthenticator,
  createTokenAuthenticator,
} from '../master/access/authentication.ts';
import { LocalMesosError } from './local-error.ts';

/** Returns `null` if neither file is given. Throws with code `bad-credentials` if a file cannot be loaded. */
export function authenticatorFrom(files: {
  readonly credentials: string | null;
  readonly tokens: string | null;
}): Authenticator | null {
  const authenticators = [
    ...(files.credentials === null ? [] : [createBasicAuthenticator(readCredentials(files.credentials))]),
    ...(files.tokens === null ? [] : [createTokenFileAuthenticator(files.tokens)]),
  ];
  return authenticators.length === 0 ? null : anyAuthenticator(authenticators);
}

const credentialsShape = z.looseObject({
  credentials: z.array(z.looseObject({ principal: z.string().min(1), secret: z.string().default('') })),
});

/** Reads a `mesos-master --credentials` file in JSON or plain text. Returns the secrets keyed by principal. */
export function readCredentials(path: string): ReadonlyMap<string, string> {
  const text = readAccessFile(path);
  if (!text.trimStart().startsWith('{')) return new Map(pairsIn(text));
  try {
    const { credentials } = credentialsShape.parse(parseLenientJson(text));
    return new Map(credentials.map(({ principal, secret }) => [principal, secret]));
  } catch {
    // Do not include the parse error, because it could quote a secret from the file.
    throw new LocalMesosError('bad-credentials', `'${path}' is not a valid credentials file`, {
      hint: 'use one "principal secret" pair per line, or JSON: {"credentials": [{"principal": "p", "secret": "s"}]}',
    });
  }
}

/** Looks up tokens in a file, which is re-read for every request. Each line holds a token and its principal. */
function createTokenFileAuthenticator(path: string): Authenticator {
  readAccessFile(path);
  return createTokenAuthenticator((token) => new Map(pairsIn(readAccessFile(path))).get(token) ?? null);
}

/** Reads the secret that a master shares with its agents. Throws with code `bad-credentials`. */
export function readAgentSecret(path: string): string {
  const secret = readAccessFile(path).trim();
  if (secret !== '') return secret;

  throw new LocalMesosError('bad-credentials', `'${path}' is empty`, {
    hint: 'write a random secret into it',
  });
}

export function readAcls(path: string): Acls {
  return parseAcls(readAccessFile(path, 'bad-acls'));
}

const entity = z
  .looseObject({
    type: z.enum(['SOME', 'ANY', 'NONE']).default('SOME'),
    values: z.array(z.string()).default([]),
  })
  .readonly();

/** Parses ACLs in the format of `mesos-master --acls`. Throws with code `bad-acls` if the text is invalid. */
export function parseAcls(text: string): Acls {
  const fail = (why: string) => {
    const hint = `use JSON such as {"permissive": false, "reserve_resources": [{"principals": {"type": "ANY"}, "roles": {"values": ["etcd"]}}]}`;
    return new LocalMesosError('bad-acls', `invalid ACL file: ${why}`, { hint });
  };
  let json: unknown;
  try {
    json = parseLenientJson(text);
  } catch (error) {
    throw fail(describeError(error));
  }
  const outer = z.looseObject({ permissive: z.boolean().default(true) }).safeParse(json);
  if (!outer.success) throw fail(z.prettifyError(outer.error));
  const { permissive, ...actions } = outer.data;
  const byAction: [Action, { readonly subjects: AclEntity; readonly objects: AclEntity }[]][] = [];
  for (const [name, value] of Object.entries(actions)) {
    if (!isAction(name)) throw fail(`'${name}' is not one of ${Object.keys(ACL_OBJECTS).join(', ')}`);
    const shape = z.looseObject({ principals: entity, [ACL_OBJECTS[name]]: entity });
    const parsed = z.array(shape).safeParse(value);
    if (!parsed.success) throw fail(`${name}: ${z.prettifyError(parsed.error)}`);
    const acls = parsed.data as readonly Readonly<Record<string, AclEntity>>[];
    const toAcl = (acl: Readonly<Record<string, AclEntity>>) => ({
      subjects: acl['principals'] as AclEntity,
      objects: acl[ACL_OBJECTS[name]] as AclEntity,
    });
    byAction.push([name, acls.map(toAcl)]);
  }
  return { permissive, byAction: new Map(byAction) };
}

function isAction(name: string): name is Action {
  return Object.hasOwn(ACL_OBJECTS, name);
}

function readAccessFile(path: string, code: 'bad-credentials' | 'bad-acls' = 'bad-credentials'): string {
  try {
    return decodeText(readFileSync(path), path);
  } catch (error) {
    const message = `'${path}' cannot be read: ${describeError(error)}`;
    throw new LocalMesosError(code, message, {
      hint: hintOf(error, 'check that the file exists and is readable'),
    });
  }
}

/** Returns the first two words of each line, skipping lines with fewer than two words. */
function pairsIn(text: string): readonly (readonly [string, string])[] {
  return text.split('\n').flatMap((line) => {
    const [first = '', second = ''] = line.trim().split(/\s+/);
    return first === '' || second === '' ? [] : [[first, second] as const];
  });
}
