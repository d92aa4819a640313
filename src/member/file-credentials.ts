import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate,
} from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { jsonOf } from '../base/body.ts';
import { hasCode } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { createWorkQueue } from '../base/work-queue.ts';
import type { EtcdTlsFiles } from '../etcd/arguments.ts';
import type { ClientIdentity } from '../etcd/port.ts';
import { memberCertificatesSchema } from '../protocol/orders.ts';
import { certificateProblem, certificatesIn, type EtcdVerdict } from '../protocol/tls/certificate-check.ts';
import { memberTlsSchema } from '../protocol/tls/member-tls.ts';
import { keyPem, publicKeyText, selfSignedCertificate } from '../protocol/tls/self-signed.ts';
import { DeliveryError, type MemberCredentials, type TlsDelivery } from './credentials.ts';
import { replaceFile, syncDirectory } from './durable-file.ts';
import { VolumeError } from './volume.ts';
import { io } from './volume-files.ts';

const DIRECTORY = 'tls';
/** Holds everything. etcd's files are derived from it, so a crash cannot leave a mixture of old and new. */
const HELD_FILE = 'credentials.json';

const heldSchema = z.object({
  key: z.string(),
  state: memberTlsSchema,
  /** The certificates outlast a return to the stage `open`, because the running etcd still needs them. */
  certificates: memberCertificatesSchema,
  revocationList: z.base64(),
  ca: z.string(),
});
type Held = z.infer<typeof heldSchema>;
const sealedSchema = z.object({ sha256: z.string(), held: z.string() });

/** Shows a server's chain and the CAs to the member's etcd binary. */
export type EtcdTrial = (server: ClientIdentity) => Promise<EtcdVerdict>;

export interface FileCredentials extends MemberCredentials {
  /** The member's identity as a client. Returns a new object after each delivery. */
  clientIdentity(): ClientIdentity | null;
  /** What the supervisor's port presents and trusts. The certificate is self-signed until the first delivery. */
  serverIdentity(): ClientIdentity;
}

/**
 * Keeps a member's credentials in the directory `tls` of its volume. Nothing is written before the first delivery.
 * @param root returns the path of the data volume
 * @param endTask called if the volume's key becomes readable after another has been shown. A task keeps one key, and
 *   the next task gets the one that has a certificate (rule E7).
 */
export function createFileCredentials(
  root: () => string,
  log: Logger,
  clock: Pick<Clock, 'wallMs'>,
  endTask: (reason: Error) => void,
  tryWithEtcd: EtcdTrial,
): FileCredentials {
  const inTurn = createWorkQueue();
  const directory = (): string => join(root(), DIRECTORY);
  let isLoaded = false;
  let held: Held | null = null;
  let identities: { readonly client: ClientIdentity | null; server?: ClientIdentity } = { client: null };
  let ownKey: KeyObject | null = null;
  const key = (): KeyObject =>
    (ownKey ??= held === null ? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey : keyOf(held));
  /** Every status shows it, and exporting a key is slow. */
  let publicKey: string | null = null;
  const hold = (next: Held | null): void => {
    held = next;
    identities = { client: next === null ? null : identityOf(next, 'client') };
    isLoaded = true;
  };
  const load = async (): Promise<void> => {
    if (isLoaded) return;
    const found = await io(directory(), () => readHeld(join(directory(), HELD_FILE), log));
    if (found === null || ownKey === null || keyOf(found).equals(ownKey)) return hold(found);
    const reason = new VolumeError('io', 'the member’s key has become readable; the next task will use it');
    endTask(reason);
    throw reason;
  };
  return {
    publicKey: () => (publicKey ??= publicKeyText(createPublicKey(key()))),
    stored: () => held?.state ?? null,
    files: () => filesIn(directory()),
    load: async () => await inTurn(load),
    restoreFiles: async () =>
      await inTurn(async () => {
        const files = held === null ? [] : await writeFiles(directory(), held);
        if (files.length > 0) log.warn('tls files restored', { files });
      }).catch((error: unknown) => log.warn('tls files not restored', { error })),
    store: async (delivery) =>
      await inTurn(async () => {
        await load();
        const next = withDelivery(held, delivery, key());
        if (held !== null && next !== null) await assertNoWorse(held, next, clock.wallMs(), tryWithEtcd);
        if (next !== null) await io(directory(), () => writeFiles(directory(), next));
        hold(next);
      }),
    clientIdentity: () => identities.client,
    serverIdentity: () =>
      (identities.server ??=
        held === null
          ? { key: keyPem(key()), cert: selfSignedCertificate(key()), ca: '' }
          : identityOf(held, 'server')),
  };
}

const keyOf = ({ key }: Held): KeyObject => createPrivateKey(key);
const sha256Of = (text: string): string => createHash('sha256').update(text).digest('hex');

function identityOf({ key, certificates, ca }: Held, use: 'client' | 'server'): ClientIdentity {
  return { key, cert: certificates[use], ca };
}

function filesIn(directory: string): EtcdTlsFiles {
  return {
    server: join(directory, 'server.pem'),
    peer: join(directory, 'peer.pem'),
    ca: join(directory, 'ca.pem'),
    revocationList: join(directory, 'revoked.der'),
  };
}

/** Returns `null` if the member is open and has never had certificates. */
function withDelivery(held: Held | null, delivery: TlsDelivery, key: KeyObject): Held | null {
  const { state } = delivery;
  const certificates = delivery.certificates ?? held?.certificates;
  const revocationList = delivery.revocationList ?? held?.revocationList;
  const ca = state.authorities.map(({ certificate }) => `${certificate.trim()}\n`).join('') || held?.ca;
  if (certificates === undefined || revocationList === undefined || ca === undefined) {
    if (state.setup.stage === 'open') return null;
    throw new DeliveryError('the member has no certificates yet, and the order does not bring all of them');
  }
  for (const [use, chain] of Object.entries(certificates)) {
    if (!certifies(chain, key))
      throw new DeliveryError(`the ${use} certificate is not for this member’s key`);
  }
  return { key: keyPem(key), state, certificates, revocationList, ca };
}

/** A member never gives up certificates that work for ones that do not (rule H1). */
async function assertNoWorse(held: Held, next: Held, nowMs: number, tryWithEtcd: EtcdTrial): Promise<void> {
  const problemOf = ({ key, certificates, ca }: Held): string | undefined =>
    Object.values(certificates).flatMap((cert) => certificateProblem({ key, cert, ca }, nowMs) ?? [])[0];
  if (problemOf(held) !== undefined) return;
  const keeping = (why: string): Error =>
    new DeliveryError(`the member keeps its certificate, because ${why}`);
  const problem = problemOf(next);
  if (problem !== undefined) throw keeping(`the new one would not work: ${problem}`);
  if (!bringsForeignCertificate(held, next)) return;
  const verdict = await tryWithEtcd(identityOf(next, 'server'));
  if (verdict.kind === 'accepted') return;
  if (verdict.kind === 'unknown') throw keeping(`its etcd could not try the new one: ${verdict.why}`);
  if ((await tryWithEtcd(identityOf(held, 'server'))).kind === 'refused') return;
  throw keeping(
    `its etcd refuses the new one: ${verdict.why}. Correct the CA’s file, or run etcd-mesos tls rotate-ca --abandon`,
  );
}

/** Whether etcd would have to read something new from an operator's PKI. The server's chain contains the other chains. */
function bringsForeignCertificate(held: Held, next: Held): boolean {
  const issuersOf = ({ certificates, ca }: Held): string[] =>
    certificatesIn(certificates.server + ca)
      .slice(1)
      .map(String);
  if (!next.state.authorities.some(({ isGiven }) => isGiven)) return false;
  const known = issuersOf(held);
  return issuersOf(next).some((issuer) => !known.includes(issuer));
}

function certifies(chain: string, key: KeyObject): boolean {
  try {
    return new X509Certificate(chain).checkPrivateKey(key);
  } catch {
    return false;
  }
}

async function readHeld(file: string, log: Logger): Promise<Held | null> {
  const bytes = await readIfPresent(file);
  if (bytes === null) return null;
  const sealed = sealedSchema.safeParse(jsonOf(bytes.toString())).data;
  const isIntact = sealed !== undefined && sealed.sha256 === sha256Of(sealed.held);
  const held = isIntact ? heldSchema.safeParse(jsonOf(sealed.held)).data : undefined;
  if (held === undefined) log.error('credentials damaged; using a new key', { file });
  return held ?? null;
}

/**
 * Replaces the files that differ from `held`, and returns their paths. Key and certificate share a file, because etcd
 * reads both at every handshake, and could otherwise pair an old one with a new one.
 */
async function writeFiles(directory: string, held: Held): Promise<readonly string[]> {
  const files = filesIn(directory);
  const text = JSON.stringify(held);
  const contents = new Map([
    [files.revocationList, Buffer.from(held.revocationList, 'base64')],
    [files.ca, Buffer.from(held.ca)],
    [files.server, Buffer.from(held.key + held.certificates.server)],
    [files.peer, Buffer.from(held.key + held.certificates.peer)],
    [join(directory, HELD_FILE), Buffer.from(`${JSON.stringify({ sha256: sha256Of(text), held: text })}\n`)],
  ]);
  const written: string[] = [];
  for (const [file, content] of contents) {
    if ((await readIfPresent(file))?.equals(content) === true) continue;
    if (written.length === 0) await createDirectory(directory);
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
