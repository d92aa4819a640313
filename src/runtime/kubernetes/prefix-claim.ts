import { hash } from 'node:crypto';
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import type { KeyValueFields } from '../../etcd/messages.ts';
import { EtcdError } from '../../etcd/port.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import { CLAIM_NAME } from '../../undo/kubernetes/keys.ts';
import { type ClusterKeys, certifiedKeysIn } from './cluster-keys.ts';
import { ControlPlaneError } from './control-plane-error.ts';

/*
 * A key below the prefix says which Kubernetes the prefix belongs to. It is backed up, restored and deleted together
 * with the state that it describes.
 */

/** Every Kubernetes that has ever started has this object. */
const FIRST_OBJECT = 'namespaces/kube-system';
/** These have the CA of a Kubernetes that made no claim. */
const CA_OBJECTS = [
  'configmaps/kube-system/kube-root-ca.crt',
  'configmaps/kube-system/extension-apiserver-authentication',
];
const ATTEMPTS_MAX = 5;
const CLAIM_MS_MAX = 30_000;

const claimSchema = z.looseObject({
  ca: z.string(),
  serviceAccount: z.string(),
  encryption: z.string().nullable(),
  /** Whether the state began with this claim. An older Kubernetes has the nodes that its operator gave it. */
  hasFirstNode: z.boolean(),
});
export type Claim = z.infer<typeof claimSchema>;

export interface ClaimRequest {
  readonly prefix: string;
  readonly keys: ClusterKeys;
  /** The ID that a refusal has named. It allows that one take-over, so it does no harm if it stays set. */
  readonly takeOver: string | undefined;
}

/** Claims the prefix, or brings our claim up to date. Rejects with a `ControlPlaneError` if it is not ours. */
export async function claimPrefix(
  client: Pick<UndoClient, 'get' | 'writeIf'>,
  request: ClaimRequest,
): Promise<Claim> {
  const signal = AbortSignal.timeout(CLAIM_MS_MAX);
  const keyOf = (name: string): Buffer => Buffer.from(posix.join('/', request.prefix, name));

  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const found = await client.get([CLAIM_NAME, FIRST_OBJECT, ...CA_OBJECTS].map(keyOf), signal);
    const stored = (name: string): KeyValueFields | undefined =>
      found.find(({ key }) => keyOf(name).equals(key));

    const entry = stored(CLAIM_NAME);
    const former = entry && readClaim(entry.value, request);
    if (former !== undefined) checkClaim(former, request);
    if (entry === undefined) checkCertificates(CA_OBJECTS.map(stored), request);

    const claim = { hasFirstNode: stored(FIRST_OBJECT) === undefined, ...former, ...request.keys };
    if (isDeepStrictEqual(claim, former)) return claim;

    const put = { value: Buffer.from(JSON.stringify(claim)), lease: 0n };
    const write = { key: keyOf(CLAIM_NAME), ifModRevision: entry?.modRevision ?? 0n, put };
    const { outcomes } = await client.writeIf([write], signal);
    if (outcomes[0] === 'written') return claim;
  }

  throw new EtcdError('other', `other control planes keep changing the claim of ${request.prefix}`);
}

/** A claim that cannot be read is somebody else's. */
function readClaim(value: Uint8Array, request: ClaimRequest): Claim | undefined {
  const { data } = claimSchema.safeParse(jsonOf(Buffer.from(value).toString()));
  if (data === undefined) refuseUnlessTakenOver(hash('sha256', value).slice(0, 16), request);

  return data;
}

/** One key in common is enough, so that the two can be replaced, one at a time. */
function checkClaim(claim: Claim, request: ClaimRequest): void {
  const { keys, prefix, takeOver } = request;
  const isOurs = claim.ca === keys.ca || claim.serviceAccount === keys.serviceAccount;
  if (!isOurs) {
    refuseUnlessTakenOver(claim.ca, request);
    return;
  }

  if (claim.encryption === null || claim.encryption === keys.encryption || claim.encryption === takeOver)
    return;
  throw new ControlPlaneError(
    'other-encryption-key',
    `the Secrets in ${prefix} are encrypted with the key ${claim.encryption}, which this control plane lacks`,
    {
      hint:
        'Give it the file encryption.key that this Kubernetes was created with. With the secret store, also set kubernetes.encryption-key.\n' +
        `If that file is lost, so are the Secrets. To start without them, set kubernetes.take-over-prefix (KUBE_TAKE_OVER_PREFIX) to "${claim.encryption}".`,
    },
  );
}

/** Without this, a stranger could claim the prefix of a Kubernetes that has not restarted yet, and lock it out. */
function checkCertificates(objects: readonly (KeyValueFields | undefined)[], request: ClaimRequest): void {
  const owners = objects.flatMap((object) => (object === undefined ? [] : certifiedKeysIn(object.value)));

  if (owners[0] !== undefined && !owners.includes(request.keys.ca)) refuseUnlessTakenOver(owners[0], request);
}

function refuseUnlessTakenOver(owner: string, { prefix, takeOver }: ClaimRequest): void {
  if (takeOver === owner) return;

  throw new ControlPlaneError(
    'prefix-taken',
    `the prefix ${prefix} belongs to another Kubernetes, ${owner}`,
    {
      hint:
        'To run a second Kubernetes, set another kubernetes.etcd-prefix (KUBE_ETCD_PREFIX). To continue that one, use its keys.\n' +
        `To take its objects over, stop it, and set kubernetes.take-over-prefix (KUBE_TAKE_OVER_PREFIX) to "${owner}". Its encrypted Secrets need its encryption.key.`,
    },
  );
}
