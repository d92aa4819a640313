import { watchDefectsOf } from '../../protocol/etcd-versions.ts';
import type { EtcdBackend } from '../backend/backend.ts';
import { hashKv } from '../backend/hash-kv.ts';
import { ArchiveError } from '../errors.ts';
import type { Proof } from '../format/documents.ts';
import type { Archive } from '../log/archive.ts';
import { type Ancestry, readLogs } from './ancestry.ts';

/** The result of checking a restored backend against the HashKV results recorded in the log. */
export interface ProofReport {
  /** The number of recorded hashes that match the restored data. */
  readonly agreeing: number;
  /** The latest revision with a matching hash, or `null` if none matches. Data up to this revision is verified. */
  readonly newestAgreeing: string | null;
  readonly disagreeing: readonly Disagreement[];
  readonly notComparable: readonly { readonly revision: string; readonly why: string }[];
  /** The number of hashes that were skipped because the caller limited the number of comparisons. */
  readonly leftOut: number;
}
export interface Disagreement {
  readonly proof: Proof;
  /** The hash of the restored database at `proof.revision`. */
  readonly hash: number;
  /** Known bugs in the member's etcd version that can cause a watch to lose or alter events. */
  readonly knownDefects: readonly string[];
}

/**
 * Hash checks start this many revisions before the full backup. Older hashes are redundant, because the hash recorded
 * after each full backup covers all earlier revisions. Without this limit, a restore would check every hash in the log
 * if the cluster was never compacted.
 */
export const PROOF_LOOKBACK_REVISIONS = 10_000n;

/** A hash is logged when the member has computed it, which takes less than this. */
const HASHING_MS_MAX = 15 * 60_000;

/** A set of HashKV results from the log. A result that is added twice is stored only once. */
export interface ProofCollection {
  add(proof: Proof): void;
  /** Returns the hashes for revisions `from` through `to`, oldest first. */
  within(from: bigint, to: bigint): readonly Proof[];
}

export function createProofCollection(): ProofCollection {
  const proofs = new Map<string, Proof>();
  return {
    add: (proof) => {
      const { revision, compactRevision, hash, memberId } = proof;
      proofs.set(`${revision} ${compactRevision} ${hash} ${memberId}`, proof);
    },
    within: (from, to) =>
      [...proofs.values()]
        .filter(({ revision }) => BigInt(revision) >= from && BigInt(revision) <= to)
        .toSorted((left, right) => (BigInt(left.revision) < BigInt(right.revision) ? -1 : 1)),
  };
}

/**
 * Collects the recorded hashes for revisions `from` through `to`. Reads the log beyond `to`, because a hash may be
 * logged long after its revision. Stops at the first hash of a later revision, when none can follow any more, or when a
 * read fails.
 */
export async function collectProofs(
  into: ProofCollection,
  archive: Archive,
  ancestry: Ancestry,
  { from, to, signal }: { readonly from: bigint; readonly to: bigint; readonly signal: AbortSignal },
): Promise<void> {
  let passedAtMs: number | undefined;
  try {
    for await (const item of readLogs(archive, ancestry, from, signal)) {
      if (item.kind === 'batch' && item.position.lastRevision > to) {
        passedAtMs ??= item.times.at(-1);
        if (item.batch.atMs - (passedAtMs ?? 0) > HASHING_MS_MAX) return;
      }
      if (item.kind !== 'proof') continue;
      if (BigInt(item.proof.revision) > to) return;
      into.add(item.proof);
    }
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
  }
}

/**
 * Checks an etcd database against recorded hashes. Each comparison scans the database once or twice.
 * @param options.countMax the maximum number of hashes to compare. By default, all are compared.
 */
export async function compareProofs(
  backend: EtcdBackend,
  proofs: readonly Proof[],
  options: {
    readonly countMax?: number | undefined;
    readonly onProgress?: (done: number, total: number) => void;
    readonly signal: AbortSignal;
  },
): Promise<ProofReport> {
  let agreeing = 0;
  let newestAgreeing: string | null = null;
  const disagreeing: Disagreement[] = [];
  const isComparable = ({ compactRevision }: Proof): boolean =>
    BigInt(compactRevision) >= backend.compactRevision;
  const notComparable = proofs
    .filter((proof) => !isComparable(proof))
    .map(({ revision, compactRevision }) => ({
      revision,
      why:
        `the hash covers the history since revision ${compactRevision}, ` +
        `but the backup has been compacted up to revision ${backend.compactRevision}`,
    }));
  const chosen = spreadOf(proofs.filter(isComparable), options.countMax ?? proofs.length);
  for (const [index, proof] of chosen.entries()) {
    options.signal.throwIfAborted();
    options.onProgress?.(index, chosen.length);
    const compactRevision = BigInt(proof.compactRevision);
    const { hash } = await hashKv(backend, { revision: BigInt(proof.revision), compactRevision });
    if (hash === proof.hash) {
      agreeing += 1;
      newestAgreeing = proof.revision;
    } else disagreeing.push({ proof, hash, knownDefects: watchDefectsOf(proof.etcdVersion) });
  }
  if (chosen.length > 0) options.onProgress?.(chosen.length, chosen.length);
  const leftOut = proofs.length - notComparable.length - chosen.length;
  return { agreeing, newestAgreeing, disagreeing, notComparable, leftOut };
}

/** Picks evenly spaced hashes. The newest hash is always included because it covers all earlier revisions. */
function spreadOf(proofs: readonly Proof[], countMax: number): readonly Proof[] {
  if (proofs.length <= countMax) return proofs;
  return Array.from(
    { length: countMax },
    (_, index) => proofs[Math.floor(((index + 1) * proofs.length) / countMax) - 1],
  ).filter((proof) => proof !== undefined);
}

export function disagreementText({ proof, hash, knownDefects }: Disagreement): string {
  const known =
    knownDefects.length === 0 ? '' : ` (known defects of this etcd version: ${knownDefects.join('; ')})`;
  return (
    `member ${proof.memberId} (etcd ${proof.etcdVersion}) reported hash ${proof.hash} for revision ` +
    `${proof.revision}, but the restored data has hash ${hash}${known}`
  );
}
