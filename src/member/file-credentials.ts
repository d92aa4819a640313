import { createPublicKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import type { Clock, Logger } from '../base/ports.ts';
import { createWorkQueue } from '../base/work-queue.ts';
import type { ClientIdentity } from '../etcd/port.ts';
import { certificateProblem, certificatesIn, type EtcdVerdict } from '../protocol/tls/certificate-check.ts';
import type { MemberTls } from '../protocol/tls/member-tls.ts';
import { keyPem, publicKeyText, selfSignedCertificate } from '../protocol/tls/self-signed.ts';
import {
  type Delivered,
  filesIn,
  type Held,
  readHeld,
  sealPlacesOf,
  writeFiles,
} from './credential-files.ts';
import { DeliveryError, type MemberCredentials, type TlsDelivery } from './credentials.ts';
import { sealKey } from './key-seal.ts';
import { writeUnnamedFile } from './unnamed-file.ts';
import { VolumeError } from './volume.ts';
import { io } from './volume-files.ts';

const DIRECTORY = 'tls';

/** Shows a server's chain and the CAs to the member's etcd binary. */
export type EtcdTrial = (server: ClientIdentity) => Promise<EtcdVerdict>;

export interface FileCredentials extends MemberCredentials {
  /** The member's identity as a client. Returns a new object after each delivery. */
  clientIdentity(): ClientIdentity | null;
  /** What the supervisor's port presents and trusts. The certificate is self-signed until the first delivery. */
  serverIdentity(): ClientIdentity;
}

/**
 * Keeps a member's credentials in the directory `tls` of its volume, with the key sealed. Nothing is written before
 * the first delivery.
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
  /** The state that lies beside a key which cannot be opened. It keeps the member closed, even if the record is lost. */
  let lockedState: MemberTls | null = null;
  let keyDescriptor: number | undefined;
  let ownKey: KeyObject | null = null;
  const key = (): KeyObject =>
    (ownKey ??= held?.key ?? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey);
  /** Every status shows it, and exporting a key is slow. */
  let publicKey: string | null = null;
  const hold = (next: Held | null): void => {
    // Written once, because a task keeps its key. So etcd never pairs a new certificate with another key.
    if (next !== null) keyDescriptor ??= writeUnnamedFile(keyPem(next.key), ['/dev/shm', '/tmp', root()]);

    held = next;
    identities = { client: next === null ? null : identityOf(next, 'client') };
    isLoaded = true;
  };
  const load = async (): Promise<void> => {
    if (isLoaded) return;

    const found = await readHeld(directory());
    if (found.kind === 'damaged')
      log.error('credentials damaged; using a new key', { directory: directory() });
    if (found.kind === 'locked') {
      log.error('the key’s seal does not open; using a new key', { directory: directory() });
      lockedState = found.state;
    }

    if (found.kind !== 'held') return hold(null);
    if (ownKey === null || found.held.key.equals(ownKey)) return hold(found.held);

    const reason = new VolumeError('io', 'the member’s key has become readable; the next task will use it');
    endTask(reason);
    throw reason;
  };
  const store = async (delivery: TlsDelivery): Promise<void> => {
    await io(directory(), load);

    const delivered = withDelivery(held, delivery, key());
    if (delivered !== null) {
      const seal = held?.seal ?? (await io(directory(), () => sealKey(key(), sealPlacesOf(directory()))));
      const next: Held = { ...delivered, key: key(), seal };
      if (held !== null) await assertNoWorse(held, next, clock.wallMs(), tryWithEtcd);

      await io(directory(), async () => {
        await writeFiles(directory(), next);
        hold(next);
      });
    }

    lockedState = null;
  };
  return {
    publicKey: () => (publicKey ??= publicKeyText(createPublicKey(key()))),
    stored: () => held?.state ?? lockedState,
    files: () => filesIn(directory()),
    keyDescriptor: () => keyDescriptor,
    load: async () => await inTurn(() => io(directory(), load)),
    restoreFiles: async () =>
      await inTurn(async () => {
        const files = held === null ? [] : await writeFiles(directory(), held);
        if (files.length > 0) log.warn('tls files restored', { files });
      }).catch((error: unknown) => log.warn('tls files not restored', { error })),
    store: async (delivery) => await inTurn(() => store(delivery)),
    clientIdentity: () => identities.client,
    serverIdentity: () =>
      (identities.server ??=
        held === null
          ? { key: keyPem(key()), cert: selfSignedCertificate(key()), ca: '' }
          : identityOf(held, 'server')),
  };
}

function identityOf({ key, certificates, ca }: Held, use: 'client' | 'server'): ClientIdentity {
  return { key: keyPem(key), cert: certificates[use], ca };
}

/** Returns `null` if the member is open and has never had certificates. */
function withDelivery(held: Held | null, delivery: TlsDelivery, key: KeyObject): Delivered | null {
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
  return { state, certificates, revocationList, ca };
}

/** A member never gives up certificates that work for ones that do not (rule H1). */
async function assertNoWorse(held: Held, next: Held, nowMs: number, tryWithEtcd: EtcdTrial): Promise<void> {
  const problemOf = ({ key, certificates, ca }: Held): string | undefined =>
    Object.values(certificates).flatMap(
      (cert) => certificateProblem({ key: keyPem(key), cert, ca }, nowMs) ?? [],
    )[0];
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
