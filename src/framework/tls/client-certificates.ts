import { command, sentences } from '../../base/message.ts';
import type { Ids } from '../../base/ports.ts';
import type { CaAnswer, CertificateAnswer } from '../../protocol/api/tls.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import {
  type Authorities,
  bundleOf,
  renewalAtMs,
  serialOf,
  validityOf,
} from '../../protocol/tls/authority.ts';
import { CLIENT_LIFETIME_MS, type Issued, isBarred } from '../../protocol/tls/issued.ts';
import type { Times } from '../../reconcile/clocks.ts';
import { type CommandAnswer, refused } from '../../reconcile/command-answers.ts';
import { NO_TLS } from '../../reconcile/commands/certificate-commands.ts';
import type { CommandQueue } from '../command-queue.ts';
import type { SchedulerConfig } from '../config.ts';

/** Hands out certificates to clients and proxies. */
export interface ClientCertificates {
  /** Returns the reason if the cluster has no CA. */
  trusted(): CaAnswer | CommandAnswer;
  /**
   * Returns the reason if the request is refused. Rejects with an `AuthorityError`, or with a `SchedulerError` if the
   * certificate cannot be recorded.
   */
  issue(request: ClientRequest): Promise<CertificateAnswer | Refusal>;
}

export interface Refusal extends CommandAnswer {
  /** The name of a proxy's token that has been revoked. */
  readonly revoked?: string;
}

export interface ClientRequest extends Pick<Issued, 'name' | 'by'> {
  readonly kind: 'client' | 'transient' | 'proxy';
  readonly publicKey: string;
  /** `null` for the lifetime that the members' certificates have. */
  readonly lifetimeMs: number | null;
  readonly hidesName?: boolean;
}

export interface ClientCertificatesOptions {
  readonly authorities: Authorities | undefined;
  /** The TLS state of the stored cluster record. */
  readonly tls: () => TlsRecord | undefined;
  readonly commands: Pick<CommandQueue, 'submit'>;
  readonly config: Pick<SchedulerConfig, 'spec'>;
  readonly times: () => Times;
  readonly ids: Ids;
}

export function createClientCertificates(options: ClientCertificatesOptions): ClientCertificates {
  const { authorities, ids } = options;
  const trusted = (): CaAnswer | CommandAnswer => {
    const tls = options.tls();
    if (tls === undefined) return NO_TLS;
    if (tls.signer === null)
      return refused('the cluster has no CA yet', sentences`Run ${command('status')} to see why.`);
    return { ca: bundleOf(tls.authorities), signer: tls.signer.id };
  };
  return {
    trusted,
    async issue({ name, kind, by, publicKey, lifetimeMs, hidesName }) {
      const trust = trusted();
      if ('outcome' in trust) return trust;
      if (authorities === undefined) return NO_TLS;
      const { ca, signer: authority } = trust;
      // List nothing that cannot be signed.
      if (!authorities.held().some(({ id }) => id === authority)) await authorities.load(authority);
      const { earliestMs, latestMs } = options.times();
      const lastingMs = lifetimeMs ?? options.config.spec.tls?.lifetimeMs ?? CLIENT_LIFETIME_MS;
      const fromLatest = validityOf(latestMs, lastingMs);
      const validity = { ...fromLatest, notBeforeMs: validityOf(earliestMs, lastingMs).notBeforeMs };
      const entry = {
        name,
        kind,
        by,
        authority,
        serial: serialOf(ids.uuid()),
        ...validity,
        revokedAtMs: null,
      };
      const answer = await options.commands.submit({ kind: 'certificate', verb: 'issue', entry });
      const shared = options.tls()?.issued.find((one) => one.kind === 'proxy' && one.name === name);
      const isRevoked = kind === 'proxy' && shared !== undefined && isBarred(shared);
      if (answer.outcome === 'refused') return isRevoked ? { ...answer, revoked: name } : answer;
      const serial = kind === 'proxy' ? shared?.serial : entry.serial;
      if (serial === undefined) return refused(`the proxies of ${name} were revoked just now`, 'Try again.');
      const request = {
        use: 'client',
        isInternal: kind === 'proxy',
        authority,
        commonName: name,
        hosts: [],
        publicKey,
        serial,
        ...validity,
      } as const;
      const certificate = await authorities.sign({ ...request, hidesName });
      const second = kind === 'proxy' && {
        withoutUser: await authorities.sign({ ...request, hidesName: true }),
      };
      const dates = { notAfterMs: validity.notAfterMs, renewAtMs: renewalAtMs(fromLatest) };
      return { name, certificate, ...second, ca, authority, serial, ...dates };
    },
  };
}
