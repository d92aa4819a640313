import { createHash, createPrivateKey } from 'node:crypto';
import { constants, readdir, realpath, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { describeError, hasCode } from '../../base/errors.ts';
import { optionName, sentences } from '../../base/message.ts';
import type { Logger } from '../../base/ports.ts';
import { DRAFT_SUFFIX, replaceFile } from '../../member/durable-file.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { AuthorityError, missingKeyError } from '../../protocol/tls/authority.ts';
import { certificatesIn } from '../../protocol/tls/certificate-check.ts';
import { TextError } from '../../text/decoded-text.ts';
import { isCode } from '../../zookeeper/errors.ts';
import { childPath } from '../../zookeeper/nodes.ts';
import { removeTree } from '../../zookeeper/tree.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readTextFile } from '../machine/text-file.ts';
import type { AuthorityKeys } from '../tls/authorities.ts';
import { parseAuthorityKey } from '../tls/authority-text.ts';
import { readSecretNode, type SecretNodes, writeSecretNode } from './secret-node.ts';

/** A directory or a ZooKeeper node that holds one entry for each CA. */
export interface KeyPlace {
  /** A key that an operator has put here is used, but no copy is made here. */
  readonly isInSandbox?: boolean;
  /** How strangers could read a key here when it was last read, or `null`. */
  exposure(): string | null;
  nameOf(id: string): string;
  /** `null` if there is no such entry. */
  read(id: string): Promise<string | null>;
  write(id: string, text: string): Promise<void>;
  keepOnly(ids: readonly string[]): Promise<void>;
}

const IN_SANDBOX =
  'the Mesos agent serves the CA’s key, because --state-dir is in the sandbox; set --zk-framework-persist';

/** A new key must reach `main`. A failure to write it to one of the `copies` is only logged. */
export function authorityKeysIn(main: KeyPlace, copies: readonly KeyPlace[], log: Logger): AuthorityKeys {
  const places = [main, ...copies];
  const copyTo = async (place: KeyPlace, id: string, text: string): Promise<void> => {
    if (place !== main && place.isInSandbox) return;
    const fields = { place: place.nameOf(id) };
    await place.write(id, text).then(
      () => log.info('saved a copy of the ca key', fields),
      (error: unknown) => log.warn('failed to save a copy of the ca key', { ...fields, error }),
    );
  };
  return {
    exposure: () =>
      main.isInSandbox
        ? IN_SANDBOX
        : (places.map((place) => place.exposure()).find((how) => how !== null) ?? null),
    hasCopies: copies.some(({ isInSandbox }) => !isInSandbox),
    async read(id, known) {
      const found = await Promise.all(places.map(async (place) => await lookIn(place, id)));
      const intact = found.find(({ kind }) => kind === 'intact');
      // Another scheduler may have stored a renewal in `main`.
      const text = intact?.place === main ? intact.text : (known ?? intact?.text);
      if (text === undefined) {
        const detail = found.map((one) => `${one.place.nameOf(id)} ${one.text}`).join(', and ');
        if (found.every(({ kind }) => kind === 'lost')) throw missingKeyError(id, detail);
        throw unavailable(detail);
      }
      for (const one of found) if (lacks(one, text)) await copyTo(one.place, id, text);
      return text;
    },
    async write(id, text) {
      await main.write(id, text).catch((error: unknown) => {
        throw unavailable(`${main.nameOf(id)} cannot be written: ${describeError(error)}`);
      });
      for (const place of copies) await copyTo(place, id, text);
    },
    async keepOnly(ids) {
      await Promise.all(places.map(async (place) => await place.keepOnly(ids))).catch((error: unknown) => {
        throw unavailable(`an old key cannot be deleted: ${describeError(error)}`);
      });
    },
  };
}

interface Found {
  readonly place: KeyPlace;
  readonly kind: 'intact' | 'lost' | 'unreadable';
  /** The entry if it is intact, and else what is wrong with it. */
  readonly text: string;
}

function lacks({ kind, text }: Found, wanted: string): boolean {
  return kind === 'intact' ? certificatesIn(text).join() !== certificatesIn(wanted).join() : kind === 'lost';
}

async function lookIn(place: KeyPlace, id: string): Promise<Found> {
  const damaged = (error: unknown): Found => ({
    place,
    kind: 'lost',
    text: `is damaged: ${describeError(error)}`,
  });
  let text: string | null;
  try {
    text = await place.read(id);
  } catch (error) {
    if (error instanceof TextError) return damaged(error);
    return { place, kind: 'unreadable', text: `cannot be read: ${describeError(error)}` };
  }
  if (text === null) return { place, kind: 'lost', text: 'is missing' };
  try {
    parseAuthorityKey(id, text);
    return { place, kind: 'intact', text };
  } catch (error) {
    return damaged(error);
  }
}

function unavailable(detail: string): AuthorityError {
  return new AuthorityError('ca-store-unavailable', `the CA’s key is not available: ${detail}`, {
    hint: sentences`Check ${optionName('--state-dir')} and ZooKeeper. The scheduler keeps trying.`,
  });
}

const ENTRY = /^ca-([0-9a-f]{16})(\.pem)?$/;

function isUnwanted(entry: string, ids: readonly string[]): boolean {
  const id = ENTRY.exec(entry)?.[1];
  return id !== undefined && !ids.includes(id);
}

async function isPublic(file: string, bit: number = constants.S_IROTH): Promise<boolean> {
  const parent = path.dirname(file);
  if (((await stat(file)).mode & bit) === 0) return false;
  return parent === file || (await isPublic(parent, constants.S_IXOTH));
}

/** @param orderKeyFile opens the encrypted copies of the keys, so it is checked with them */
export function keyFilesIn(directory: string, orderKeyFile: string | null = null): KeyPlace {
  let exposed: string | null = null;
  const nameOf = (id: string): string => path.join(directory, `ca-${id}.pem`);
  const unlessMissing = (error: unknown): null => {
    if (hasCode(error, 'ENOENT')) return null;
    throw error;
  };
  return {
    exposure: () => exposed && `every user of the scheduler’s host can read ${exposed}; give it the mode 600`,
    nameOf,
    async read(id) {
      const files = [nameOf(id), orderKeyFile ?? []].flat();
      const found = await Promise.all(
        files.map((file) =>
          realpath(file)
            .then(isPublic)
            .catch(() => false),
        ),
      );
      exposed = files[found.indexOf(true)] ?? null;
      return await readTextFile(nameOf(id)).catch(unlessMissing);
    },
    async write(id, text) {
      await makeDirectory(directory, { mode: 0o700 });
      await replaceFile(nameOf(id), text);
    },
    async keepOnly(ids) {
      for (const entry of (await readdir(directory).catch(unlessMissing)) ?? []) {
        if (isUnwanted(path.basename(entry, DRAFT_SUFFIX), ids)) await rm(path.join(directory, entry));
      }
    },
  };
}

/**
 * @param orderKey is given if the operator keeps the order key out of ZooKeeper. It then encrypts the CAs' keys, so
 * that they are no easier to get than it is.
 */
export function keyNodesIn(secrets: SecretNodes, orderKey: (() => Promise<OrderKey>) | null): KeyPlace {
  const { zooKeeper, nodes } = secrets;
  const nameOf = (id: string): string => childPath(nodes.base, `ca-${id}`);
  return {
    exposure: () =>
      nodes.isProtected || orderKey !== null
        ? null
        : 'anyone who can reach ZooKeeper can read the CA’s key; set --zk-auth-file or --order-key-file',
    nameOf,
    async read(id) {
      const text = await readSecretNode(secrets, nameOf(id));
      return text === null || orderKey === null ? text : decrypted(text, passphraseOf(await orderKey()));
    },
    async write(id, text) {
      const stored = orderKey === null ? text : encrypted(text, passphraseOf(await orderKey()));
      await writeSecretNode(secrets, nameOf(id), stored);
    },
    async keepOnly(ids) {
      const session = await zooKeeper.session();
      const entries = await session.children(nodes.base).catch((error: unknown) => {
        if (isCode(error, 'no-node')) return [];
        throw error;
      });
      for (const entry of entries) {
        if (isUnwanted(entry, ids)) await removeTree(session, childPath(nodes.base, entry));
      }
    },
  };
}

const PKCS8 = { type: 'pkcs8', format: 'pem' } as const;

function passphraseOf({ privateKey }: OrderKey): string {
  return createHash('sha256').update(privateKey.export(PKCS8)).digest('hex');
}

function encrypted(text: string, passphrase: string): string {
  const key = createPrivateKey(text).export({ ...PKCS8, cipher: 'aes-256-cbc', passphrase });
  return [key, ...certificatesIn(text)].join('');
}

/** Returns the text as it is if another order key has encrypted it. The check then rejects it. */
function decrypted(text: string, passphrase: string): string {
  try {
    return [createPrivateKey({ key: text, passphrase }).export(PKCS8), ...certificatesIn(text)].join('');
  } catch {
    return text;
  }
}
