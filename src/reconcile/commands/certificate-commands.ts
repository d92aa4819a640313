import { command, joinMessages, type Message, option, sentences } from '../../base/message.ts';
import { SINGLE_TOKEN_NAME } from '../../protocol/api/api-tokens.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { ArchivedTls, TlsRecord } from '../../protocol/record/tls-record.ts';
import {
  CLIENTS_MAX,
  clientCountOf,
  EXPIRED_KEPT_MS,
  ISSUED_MAX,
  type Issued,
  isBarred,
  selectForRevocation,
} from '../../protocol/tls/issued.ts';
import { type Times, timesOf } from '../clocks.ts';
import { type AppliedCommand, already, type CommandAnswer, done, refused } from '../command-answers.ts';
import type { OperatorCommand } from '../commands.ts';
import type { Observation } from '../observation.ts';
import { withRecalled } from '../tls/archived-state.ts';

/** Changes the list of client certificates. A certificate is listed before it is signed, so each can be revoked. */
export type CertificateCommand = { readonly kind: 'certificate' } & (
  | { readonly verb: 'issue'; readonly entry: Issued }
  /** Adds what the archive knows, and the record has lost. */
  | { readonly verb: 'recall'; readonly archived: ArchivedTls }
  /** `name` may also be a serial number. */
  | { readonly verb: 'revoke'; readonly name: string; readonly proxies: boolean; readonly by: string }
  | { readonly verb: 'readmit'; readonly name: string; readonly by: string }
);

export const NO_TLS: CommandAnswer = refused(
  'this cluster does not use TLS',
  sentences`Set ${option('--tls', 'required')}.`,
);

/** Whether no person has given the command. */
export function isRoutine(command: OperatorCommand): boolean {
  if (command.kind !== 'certificate') return false;
  return command.verb === 'recall' || (command.verb === 'issue' && command.entry.kind === 'proxy');
}

/** The entries that clients never get, not even while two CAs are in use. */
const RESERVED = 64;

interface Outcome {
  readonly answer: CommandAnswer;
  readonly issued?: Issued[];
}

export function applyCertificateCommand(
  record: ClusterRecord,
  command: CertificateCommand,
  seen: Pick<Observation, 'wallMs' | 'members'>,
): AppliedCommand {
  const { tls } = record;
  if (tls === undefined) return { record, answer: NO_TLS };
  if (command.verb === 'recall') {
    const recalled = withRecalled(tls, command.archived, timesOf(seen).earliestMs);
    return { record: { ...record, tls: recalled }, answer: done('the archived certificates are listed') };
  }
  const { answer, issued } =
    command.verb === 'issue'
      ? issue(tls, command.entry, timesOf(seen))
      : command.verb === 'revoke'
        ? revoke(tls.issued, command, seen.wallMs)
        : readmit(tls.issued, command.name);
  return { answer, record: issued === undefined ? record : { ...record, tls: { ...tls, issued } } };
}

function issue(
  { issued, authorities, abandoned = [] }: TlsRecord,
  entry: Issued,
  { confirmedMs }: Times,
): Outcome {
  const { name } = entry;
  const shared =
    entry.kind === 'proxy' ? issued.find((one) => one.kind === 'proxy' && one.name === name) : undefined;
  if (shared !== undefined && isBarred(shared)) {
    return { answer: refused(`the proxies of ${name} were revoked`, howToLetBackIn(name)) };
  }
  // An abandoned authority may return with a corrected chain, and what it has signed is then valid again.
  const signers = [...authorities.map(({ id }) => id), ...abandoned];
  const matters = (one: Issued): boolean =>
    one.notAfterMs + (one.kind === 'transient' && one.revokedAtMs === null ? 0 : EXPIRED_KEPT_MS) >
      (confirmedMs ?? 0) && signers.includes(one.authority);
  const kept = issued.filter((one) => one !== shared && (isBarred(one) || matters(one)));
  const isClient = entry.kind === 'client';
  const isFull = kept.length >= ISSUED_MAX - (isClient ? RESERVED : 0);
  if (isFull || (isClient && clientCountOf(kept, entry.authority) >= CLIENTS_MAX)) {
    const hint = sentences`A certificate is forgotten a week after its end, or after ${command('tls rotate-ca')}.`;
    return { answer: refused(`the cluster already keeps track of ${kept.length} certificates`, hint) };
  }
  const listed =
    shared === undefined
      ? entry
      : { ...entry, serial: shared.serial, notAfterMs: Math.max(entry.notAfterMs, shared.notAfterMs) };
  return { answer: done(`a certificate for ${name} is issued`), issued: [...kept, listed] };
}

function revoke(
  issued: readonly Issued[],
  { name, proxies }: CertificateCommand & { verb: 'revoke' },
  nowMs: number,
): Outcome {
  const meant = selectForRevocation(issued, name, proxies);
  if (meant.length === 0) {
    return {
      answer: refused(`no certificate of ${name} is known`, sentences`${command('tls status')} lists them.`),
    };
  }
  const isSpared = issued.some((one) => one.name === name && !meant.includes(one) && !isBarred(one));
  const note = isSpared ? `; the proxies of ${name} keep theirs unless you add --proxies` : '';
  const ending = meant.filter(({ revokedAtMs }) => revokedAtMs === null);
  if (ending.length === 0)
    return { answer: already(`the certificates of ${name} were already revoked${note}`) };
  const cutOff = ending.find(({ kind }) => kind === 'proxy')?.name;
  const warning =
    cutOff === undefined
      ? ''
      : sentences`; this cuts off the proxies of ${cutOff} and their clients. ${howToLetBackIn(cutOff)}`;
  return {
    answer: done(sentences`the certificates of ${name} are revoked${note}${warning}`),
    issued: issued.map((one) => (ending.includes(one) ? { ...one, revokedAtMs: nowMs } : one)),
  };
}

/**
 * Readmitting admits every token of that name, also a leaked one. A token with another name needs no readmitting, so
 * the proxies serve again while the leaked one stays locked out. The single token cannot have another name.
 */
function howToLetBackIn(name: string): Message {
  const readmitCommand = command('tls readmit', name);
  if (name === SINGLE_TOKEN_NAME)
    return sentences`If their token has leaked, replace it first. To let them back in, run ${readmitCommand}`;
  return sentences`If their token has leaked, give them a new one with another name, as in docs/proxy.md#replace-the-token. Otherwise run ${readmitCommand}`;
}

/** The old serial number stays revoked, as an entry of no proxy. */
function readmit(issued: readonly Issued[], name: string): Outcome {
  const barred = issued.find((one) => one.name === name && isBarred(one));
  if (barred !== undefined) {
    return {
      answer: done(`everyone with a token named ${name} gets certificates again; the old ones stay revoked`),
      issued: issued.map((one) => (one === barred ? { ...one, kind: 'former-proxy' } : one)),
    };
  }

  const names = issued.filter(isBarred).map((one) => one.name);
  const revoked =
    names.length === 0 ? 'No proxies are revoked.' : `Only the proxies of ${names.join(', ')} are revoked.`;
  const kinds = issued.filter((one) => one.name === name).map(({ kind }) => kind);
  if (kinds.includes('proxy') || kinds.includes('former-proxy'))
    return { answer: already(`the proxies of ${name} already get certificates. ${revoked}`) };

  const forClient = kinds.length === 0 ? '' : sentences` For a client, run ${command('tls issue', name)}`;
  return {
    answer: refused(`no proxies with a token named ${name} are known`, joinMessages([revoked, forClient])),
  };
}
