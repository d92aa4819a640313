import { describeError, hasCode, hintOf } from '../../base/errors.ts';
import { type Message, sentences } from '../../base/message.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { type Authorities, type Authority, AuthorityError } from '../../protocol/tls/authority.ts';
import { withoutMarks } from '../../protocol/tls/member-tls.ts';
import type { Observation } from '../../reconcile/observation.ts';
import type { AfterPass, StoredPass } from '../after-pass.ts';

type KeysPass = Pick<StoredPass, 'record' | 'wakeIn'> & { readonly seen: Pick<Observation, 'members'> };

/** Keeps the CAs' keys in line with the cluster record. It creates a CA only if the record asks for one. */
export interface AuthorityKeeper extends AfterPass<KeysPass> {
  /**
   * The CAs of the record whose keys are at hand, and a new one that the record has yet to name. Keys that another
   * cluster or a crash has left behind never appear. `undefined` until the keys of the record's CAs have been looked for.
   */
  observe(record: ClusterRecord): readonly Authority[] | undefined;
  /** Why the key of the signer or of its successor is not at hand, or why no CA could be created. */
  problem(): Message | null;
}

export interface AuthorityKeeperOptions {
  readonly authorities: Authorities | undefined;
  /** Whether a key that is missing may still come from the archive. Until that is known, no key is called lost. */
  readonly isSeeking: (tls: TlsRecord | undefined) => boolean;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onChange: () => void;
}

/** How often lost copies of the keys are restored. */
const CHECK_MS = 60_000;
const RETRY_MS = 2_000;

export function createAuthorityKeeper(options: AuthorityKeeperOptions): AuthorityKeeper {
  const { authorities, clock, log } = options;
  const lookedFor = new Set<string>();
  let created: string | null = null;
  let problem: Message | null = null;
  let isBusy = false;
  /** `null` while the cluster has not used TLS in this term. */
  let settledFor: string | null = null;
  let dueMs = Number.POSITIVE_INFINITY;

  /** Returns whether the keys are as the record wants them. */
  const settle = async (
    keys: Authorities,
    tls: TlsRecord | undefined,
    isComplete: boolean,
  ): Promise<boolean> => {
    const named = idsOf(tls);
    if (tls?.wantsAuthority !== true || named.some((id) => id === created)) created = null;
    const lost = new Map<string, AuthorityError>();
    for (const id of named) {
      await keys.load(id).catch((error: unknown) => {
        if (!(error instanceof AuthorityError) || error.code !== 'ca-key-missing') throw error;
        if (id === tls?.signer?.id || id === named.at(-1)) lost.set(id, error);
      });
      lookedFor.add(id);
    }
    if (keys.renew !== undefined) await keys.renew();
    if (tls?.wantsAuthority === true && created === null) {
      created = (await keys.create(tls.signer?.id ?? null)).id;
      log.info('certificate authority created', { id: created });
    }
    for (const [id, error] of lost) {
      // The archive's copy may have arrived since the read.
      if (!options.isSeeking(tls) && keys.held().every((one) => one.id !== id)) throw error;
    }
    if (lost.size > 0) return false;

    if (isComplete && created === null) await keys.keepOnly(named);
    return true;
  };
  const finish = (isSettled: boolean, next: Message | null): void => {
    if (next !== null && String(next) !== String(problem))
      log.error('cannot sign certificates', { problem: String(next) });
    problem = next;
    isBusy = false;
    dueMs = clock.monotonicMs() + (isSettled ? CHECK_MS : RETRY_MS);
    options.onChange();
  };

  return {
    observe({ tls }) {
      const named = idsOf(tls);
      const held = authorities?.held().filter(({ id }) => named.includes(id) || id === created);
      const isKnown = (id: string): boolean =>
        lookedFor.has(id) || held?.some((one) => one.id === id) === true;
      return named.every(isKnown) ? held : undefined;
    },
    afterPass({ record, seen, wakeIn }) {
      // An uninstall needs the keys for as long as there are members whose last writes can be archived.
      if (authorities === undefined || isBusy || (isUninstalling(record) && record.seats.length === 0))
        return;
      if (record.tls === undefined && settledFor === null) return;
      const isComplete = namesAll(record, seen);
      const basis = basisOf(record.tls, isComplete);
      if (basis === settledFor && clock.monotonicMs() < dueMs) return wakeIn(dueMs - clock.monotonicMs());
      settledFor = basis;
      isBusy = true;
      settle(authorities, record.tls, isComplete).then(
        (isSettled) => finish(isSettled, null),
        (error: unknown) =>
          finish(false, sentences`${describeError(error)}. ${hintOf(error, 'The scheduler keeps trying.')}`),
      );
    },
    problem: () => problem,
  };
}

/** For requests. A caller is told to try again, and not that the key is lost, while the archive may still have it. */
export function whileSeeking(authorities: Authorities, isSeeking: () => boolean): Authorities {
  const load = async (id: string): Promise<void> => {
    try {
      await authorities.load(id);
    } catch (cause) {
      if (!hasCode(cause, 'ca-key-missing') || !isSeeking()) throw cause;
      throw new AuthorityError(
        'ca-store-unavailable',
        'the key of the CA is still being read from the backups',
        {
          cause,
          hint: 'Try again in a moment.',
        },
      );
    }
  };
  return { ...authorities, load };
}

export function idsOf(tls: TlsRecord | undefined): readonly string[] {
  return tls?.authorities.map(({ id }) => id) ?? [];
}

function basisOf(tls: TlsRecord | undefined, isComplete: boolean): string {
  return JSON.stringify([idsOf(tls), tls?.signer?.id, tls?.wantsAuthority, isComplete]);
}

/** Whether the record is known to name every CA that a member trusts. A rebuilt or an old record may not. */
export function namesAll(
  { tls, seats, epoch }: ClusterRecord,
  { members }: Pick<Observation, 'members'>,
): boolean {
  const named = idsOf(tls);
  const isNamed = ({ id }: Seat): boolean => {
    const status = members.get(id)?.status;
    return (
      status != null &&
      withoutMarks(status.tls?.stored?.setup.trusted ?? []).every((one) => named.includes(one))
    );
  };
  return epoch.phase === 'formed' && seats.every(isNamed);
}
