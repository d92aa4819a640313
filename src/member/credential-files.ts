import { createHash, createPrivateKey, type KeyObject } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { jsonOf } from '../base/body.ts';
import { hasCode } from '../base/errors.ts';
import { INHERITED_FILE } from '../base/ports.ts';
import type { EtcdTlsFiles } from '../etcd/arguments.ts';
import { memberCertificatesSchema } from '../protocol/orders.ts';
import { type MemberTls, memberTlsSchema } from '../protocol/tls/member-tls.ts';
import { replaceFile, syncDirectory } from './durable-file.ts';
import { keepSecret, openKey, type SealedKey, type SealPlaces, sealKey } from './key-seal.ts';

/* Reads and writes the directory `tls` of a member's volume. No file in it holds a plain key. */

/** Holds everything. etcd's files are derived from it, so a crash cannot leave a mixture of old and new. */
const HELD_FILE = 'credentials.json';

const deliveredSchema = z.object({
  state: memberTlsSchema,
  /** The certificates outlast a return to the stage `open`, because the running etcd still needs them. */
  certificates: memberCertificatesSchema,
  revocationList: z.base64(),
  ca: z.string(),
});
export type Delivered = z.infer<typeof deliveredSchema>;

const storedSchema = z.union([
  deliveredSchema.extend({ sealedKey: z.base64() }),
  // Release 0.10 wrote this, and knows no other form. After a rollback, it asks for new certificates.
  deliveredSchema.extend({ key: z.string() }),
]);
const checkedSchema = z.object({ sha256: z.string(), held: z.string() });

export interface Held extends Delivered {
  readonly key: KeyObject;
  readonly seal: SealedKey;
}

export type Found =
  | { readonly kind: 'absent' | 'damaged' }
  | { readonly kind: 'locked'; readonly state: MemberTls }
  | { readonly kind: 'held'; readonly held: Held };

export function sealPlacesOf(directory: string): SealPlaces {
  return { link: join(directory, 'seal'), machineId: '/etc/machine-id' };
}

export function filesIn(directory: string): EtcdTlsFiles {
  return {
    key: INHERITED_FILE,
    server: join(directory, 'server.pem'),
    peer: join(directory, 'peer.pem'),
    ca: join(directory, 'ca.pem'),
    revocationList: join(directory, 'revoked.der'),
  };
}

const sha256Of = (text: string): string => createHash('sha256').update(text).digest('hex');

export async function readHeld(directory: string): Promise<Found> {
  const bytes = await readIfPresent(join(directory, HELD_FILE));
  if (bytes === null) return { kind: 'absent' };

  const checked = checkedSchema.safeParse(jsonOf(bytes.toString())).data;
  const isIntact = checked !== undefined && checked.sha256 === sha256Of(checked.held);
  const stored = isIntact ? storedSchema.safeParse(jsonOf(checked.held)).data : undefined;
  if (stored === undefined) return { kind: 'damaged' };

  const places: SealPlaces = sealPlacesOf(directory);
  if ('key' in stored) {
    const key: KeyObject = createPrivateKey(stored.key);
    return { kind: 'held', held: { ...stored, key, seal: await sealKey(key, places) } };
  }

  const opened = await openKey(stored.sealedKey, places);
  return opened === null
    ? { kind: 'locked', state: stored.state }
    : { kind: 'held', held: { ...stored, ...opened } };
}

/** Replaces the files that differ from `held`, and returns their paths. */
export async function writeFiles(directory: string, held: Held): Promise<readonly string[]> {
  const { seal, state, certificates, revocationList, ca } = held;
  const files: EtcdTlsFiles = filesIn(directory);
  const places: SealPlaces = sealPlacesOf(directory);
  const text = JSON.stringify({ sealedKey: seal.sealedKey, state, certificates, revocationList, ca });
  const contents = new Map([
    [files.revocationList, Buffer.from(revocationList, 'base64')],
    [files.ca, Buffer.from(ca)],
    [files.server, Buffer.from(certificates.server)],
    [files.peer, Buffer.from(certificates.peer)],
    [join(directory, HELD_FILE), Buffer.from(`${JSON.stringify({ sha256: sha256Of(text), held: text })}\n`)],
  ]);

  await createDirectory(directory);
  const written: string[] = (await keepSecret(seal, places)) ? [places.link] : [];

  for (const [file, content] of contents) {
    if ((await readIfPresent(file))?.equals(content) === true) continue;
    await replaceFile(file, content);
    written.push(file);
  }
  return written;
}

/** Not recursive, so that a volume that has disappeared is not recreated. */
async function createDirectory(directory: string): Promise<void> {
  try {
    await mkdir(directory, { mode: 0o700 });
    await syncDirectory(join(directory, '..'));
  } catch (error) {
    if (!hasCode(error, 'EEXIST')) throw error;
  }
}

async function readIfPresent(file: string): Promise<Buffer | null> {
  try {
    return await readFile(file);
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return null;
    throw error;
  }
}
