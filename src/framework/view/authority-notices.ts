import type { Finding } from '../../assessment/problems.ts';
import { command, type Message, optionName, sentences } from '../../base/message.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { EXPIRED_KEPT_MS } from '../../protocol/tls/issued.ts';
import type { Observation, Spec } from '../../reconcile/observation.ts';
import { isUnused, lockOutNotice, OLD_BUNDLE_ENDS } from '../../reconcile/tls/authorities.ts';

type Seen = Pick<Observation, 'wallMs' | 'authorities'> | null;

/** What an operator should know about the CA's file, and about the copies of ca.pem that clients have. */
export function authorityNoticesOf(spec: Pick<Spec, 'tls'>, tls: TlsRecord, seen: Seen): readonly Finding[] {
  const notices: Finding[] = [];
  const unused = whyUnused(spec, tls, seen);
  if (unused !== null)
    notices.push({
      code: 'ca-file-unused',
      message: sentences`the CA in ${optionName('--tls-ca-certificate-file')} ${unused}`,
    });
  const outdated = lockOutNotice(spec, tls) ?? renewalNotice(tls, seen);
  if (outdated !== null) notices.push({ code: 'ca-pem-outdated', message: outdated });
  return notices;
}

function whyUnused(spec: Pick<Spec, 'tls'>, tls: TlsRecord, seen: Seen): Message | null {
  const given = spec.tls?.given;
  if (given === undefined || tls.wantsAuthority) return null;
  if (given.problem != null) return `has a problem, so the cluster keeps what it has: ${given.problem}`;
  if (isUnused(spec, tls)) {
    const warning = given.pki?.isIntermediate === true ? sentences`; ${OLD_BUNDLE_ENDS}` : '';
    return sentences`is not in use; to change to it, run ${command('tls rotate-ca')}${warning}`;
  }
  const held = seen?.authorities?.find(({ id }) => id === given.id)?.pki;
  if (held === undefined || held.edition === given.pki?.edition) return null;
  return 'has the cluster’s key, but is not used: it is older or less complete, or has another subject or key identifier';
}

function renewalNotice({ authorities, signer }: TlsRecord, seen: Seen): Message | null {
  const endMs = authorities.find(({ id }) => id === signer?.id)?.renewed?.formerEndMs;
  if (endMs === undefined || seen === null || endMs + EXPIRED_KEPT_MS < seen.wallMs) return null;
  return sentences`the CA was renewed, and the old ca.pem works only until ${new Date(endMs).toISOString()}; give its holders the output of ${command('tls ca')}`;
}
