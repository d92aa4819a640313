import { command, joinMessages, option, optionName, readMessage, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { authorityEndOf, servesPlain, servesTls, TRUSTED_MAX } from '../../protocol/tls/member-tls.ts';
import { timesOf } from '../clocks.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandAnswer,
  type CommandContext,
  done,
  refused,
} from '../command-answers.ts';
import { type Draft, freshStatus, type Pass } from '../pass.ts';
import { dropArchivedAuthorities } from '../tls/archived-state.ts';
import { canSign, isRotating, isTurningBack, isUnused, lockOutNotice } from '../tls/authorities.ts';
import { missedRenewalOf } from '../tls/renewal.ts';
import { boundSeats, hasEnded, hasSetup } from '../tls/setups.ts';
import { followTlsOption, want } from '../tls/wanted-state.ts';
import { newChange } from '../updates/tls-rounds.ts';

export const TLS_VERBS = ['enable', 'disable', 'close', 'rotate-ca'] as const;

export interface TlsCommand {
  readonly kind: 'tls';
  readonly verb: (typeof TLS_VERBS)[number];
  /**
   * Whether to restart members even if the cluster briefly loses its quorum, which invariant S9 normally forbids. For
   * `rotate-ca`, also whether to lock out the clients that still have a certificate of the old authority.
   */
  readonly force: boolean;
  /** Allows only those restarts. */
  readonly interrupt?: boolean;
  /** Allows `rotate-ca` to replace the operator's own authority by one that the scheduler makes. */
  readonly generate?: boolean;
  /** Makes `rotate-ca` take back the rotation that is under way. */
  readonly abandon?: boolean;
  readonly by: string;
}

export function applyTlsCommand(
  record: ClusterRecord,
  command: TlsCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass) => {
    followTlsOption(pass);
    const { tls } = pass.record;
    const { verb, by } = command;
    if (tls === undefined) return answerWithoutTls(pass, command);
    const answer = ANSWERS[verb](pass, tls, command);
    if (answer.outcome === 'refused') return answer;
    // The consent to a rotation's restarts also covers those that take it back.
    const forced = command.abandon === true && tls.change?.forced === true;
    if (answer.outcome === 'done') tls.change = { ...newChange(pass, by), forced };
    // Consent is for the command's own change (rule H3).
    else if (isRotating(tls) && verb !== 'rotate-ca') return answer;
    const allowed = tls.change === null ? [] : allow(tls.change, command);
    return allowed.length === 0 ? answer : done(joinMessages([readMessage(answer), ...allowed], '; '));
  });
}

/** Notes the operator's consent, and describes what is new about it. */
function allow(
  change: NonNullable<Draft<TlsRecord>['change']>,
  { verb, force, interrupt }: TlsCommand,
): string[] {
  const allowed: string[] = [];
  if ((force || interrupt === true) && !change.forced) {
    change.forced = true;
    allowed.push('members restart even if that interrupts the cluster');
  }
  if (force && verb === 'rotate-ca' && change.locksOut !== true) {
    change.locksOut = true;
    allowed.push('clients of the old authority will be locked out');
  }
  return allowed;
}

function answerWithoutTls({ spec }: Pass, { verb }: TlsCommand): CommandAnswer {
  if (spec.tls?.isRequired === true)
    return refused('the cluster is being formed or recovered', 'The switch to TLS starts afterwards.');
  return verb === 'disable' || verb === 'close'
    ? already('the cluster does not use TLS')
    : refused('the cluster does not use TLS', NEEDS_OPTION);
}

const NEEDS_OPTION = sentences`Set ${option('--tls', 'required')}.`;
const FOLLOW = sentences`to follow it, run ${command('plan show tls')}`;

const ANSWERS: Readonly<
  Record<TlsCommand['verb'], (pass: Pass, tls: Draft<TlsRecord>, command: TlsCommand) => CommandAnswer>
> = {
  enable: (_, { wanted, change }) => {
    if (wanted === 'off') return refused('the cluster is being switched away from TLS', NEEDS_OPTION);
    return already(change === null ? 'the cluster serves TLS' : 'the switch to TLS is in progress');
  },
  disable,
  close,
  'rotate-ca': (pass, tls, command) =>
    command.abandon === true ? abandon(pass, tls) : rotate(pass, tls, command),
};

function disable(pass: Pass, tls: Draft<TlsRecord>): CommandAnswer {
  if (pass.spec.tls?.isRequired === true)
    return refused('the scheduler runs with --tls=required', sentences`Remove ${option('--tls')} first.`);
  if (tls.wanted === 'off') return already('the switch away from TLS has been started');
  if (pass.record.epoch.phase === 'adopting' || pass.record.recovery !== null)
    return refused('the cluster is being adopted or recovered', 'Repeat the command afterwards.');
  want(pass, 'off');
  return done(
    sentences`the switch away from TLS has been started, and opens the cluster to everyone; ${FOLLOW}`,
  );
}

function close(pass: Pass, tls: Draft<TlsRecord>): CommandAnswer {
  const isOn = tls.wanted === 'required';
  const [old, next] = isOn ? ['http', 'https'] : ['https', 'http'];
  if (!tls.keepsOldScheme) return already(`${old} is closed${tls.change === null ? '' : ', or about to be'}`);
  // The volumes do not tell the direction of a switch, so a scheduler that has lost its record heads for TLS (rule H3).
  if (isOn && pass.spec.tls?.isRequired !== true) {
    return refused(
      sentences`this would close http, but the scheduler runs without ${option('--tls', 'required')}`,
      sentences`To close http, set that option. To close https, run ${command('tls disable')} first.`,
    );
  }

  const serves = isOn ? servesTls : servesPlain;
  const isRestarting = (seat: Seat): boolean => tls.change !== null && !hasSetup(pass, seat);
  if (boundSeats(pass).some((seat) => !serves(seat) || isRestarting(seat))) {
    return refused(
      `not all members serve ${next} yet, so clients cannot have moved`,
      sentences`Wait until ${command('plan show tls')} asks for this command.`,
    );
  }
  const lacksPassword = (seat: Seat): boolean => freshStatus(pass, seat)?.login?.passwordId == null;
  if (!isOn && pass.record.authentication && boundSeats(pass).some(lacksPassword)) {
    return refused(
      'etcd authentication is enabled, and without TLS the members need a password to repair and back up the cluster',
      sentences`Set ${option('--etcd-password-file')}, or run \`etcdctl auth disable\`.`,
    );
  }
  tls.keepsOldScheme = false;
  return done(sentences`the members stop serving ${old}, one at a time; ${FOLLOW}`);
}

function rotate(pass: Pass, tls: Draft<TlsRecord>, command: TlsCommand): CommandAnswer {
  const objection = objectionToNext(pass, tls, command);
  if (tls.archivedAtMs !== undefined) {
    if (objection !== null) return objection;
    dropArchivedAuthorities(tls);
    return done('the archived certificate authority is not used; every client needs a new certificate');
  }
  const canFinish = tls.wantsAuthority || canSign(pass, tls.authorities.at(-1)?.id);
  if (tls.signer === null) return refused('the first certificate authority is still being created');
  if (isRotating(tls) && canFinish) return already('the certificate authority is being replaced');
  if (objection !== null)
    return isRenewing(pass, tls)
      ? already('the members restart to load the renewed certificate authority')
      : objection;
  if (tls.authorities.length >= TRUSTED_MAX) {
    const hint = 'Check that the scheduler’s state survives a restart, and restore the newest key.';
    return refused(`the keys of ${TRUSTED_MAX} certificate authorities in a row were lost`, hint);
  }
  tls.wantsAuthority = true;
  const notice = canSign(pass, tls.signer.id)
    ? lockOutNotice(pass.spec, tls)
    : 'the old ca.pem stops working, because its key is lost';
  return done(
    sentences`the certificate authority is being replaced; ${FOLLOW}${notice === null ? '' : sentences`; ${notice}`}`,
  );
}

function isRenewing(pass: Pass, { change }: TlsRecord): boolean {
  return change !== null && boundSeats(pass).some((seat) => missedRenewalOf(pass, seat) !== undefined);
}

/** An authority that has not signed is simply dropped. One that has is replaced by its predecessor, by the usual steps. */
function abandon(pass: Pass, tls: Draft<TlsRecord>): CommandAnswer {
  const { authorities, signer, abandoned = [] } = tls;
  if (!isRotating(tls)) return already('the certificate authority is not being replaced');
  if (isTurningBack(tls)) return already('the rotation is being taken back');
  const hasSigned = authorities.at(-1)?.id === signer?.id && !tls.wantsAuthority;
  const at = authorities.findIndex(({ id }) => id === signer?.id) - (hasSigned ? 1 : 0);
  const former = authorities[at];
  if (former === undefined) return refused('the cluster has no former certificate authority');
  if (hasSigned && (!canSign(pass, former.id) || hasEnded(pass, former.id))) {
    const hint = 'Correct the file of the new CA, or end the rotation with --force and begin another.';
    return refused('the former certificate authority has expired, or its key is lost', hint);
  }
  const earlier = authorities.slice(0, at);
  const later = authorities.slice(at + 1);
  tls.abandoned = [...abandoned, ...later.map(({ id }) => id)].slice(-TRUSTED_MAX);
  tls.authorities = [...earlier, ...(hasSigned ? later : []), former];
  tls.wantsAuthority = false;
  tls.dropsOld = false;
  return done(sentences`the cluster returns to the certificate authority ${former.id}; ${FOLLOW}`);
}

const GIVE_ANOTHER = sentences`Put a CA that has a new key in ${option('--tls-ca-certificate-file')}.`;

/** The same key must not come in again, because the certificates that were revoked under it would be forgotten. */
function objectionToNext(pass: Pass, tls: TlsRecord, { generate }: TlsCommand): CommandAnswer | null {
  const { given } = pass.spec.tls ?? {};
  if (given === undefined) {
    if (generate === true || tls.authorities.at(-1)?.isGiven !== true) return null;
    const hint = sentences`${GIVE_ANOTHER} To let the scheduler make the CA from now on, add --generate.`;
    return refused('the cluster has your own CA, and the scheduler was given no other', hint);
  }
  if (generate === true)
    return refused(
      'the scheduler was given a CA',
      sentences`Remove ${option('--tls-ca-certificate-file')} first.`,
    );
  if (given.problem != null)
    return refused(
      sentences`the CA in ${optionName('--tls-ca-certificate-file')} cannot be used: ${given.problem}`,
      sentences`Put a corrected CA in ${option('--tls-ca-certificate-file')}.`,
    );
  if (!isUnused(pass.spec, tls))
    return refused(
      sentences`the CA in ${optionName('--tls-ca-certificate-file')} has the key of the present one`,
      sentences`${GIVE_ANOTHER} A renewed certificate needs no rotation.`,
    );
  if (authorityEndOf(given) > timesOf(pass.seen).commonMs) return null;
  return refused(sentences`the CA in ${optionName('--tls-ca-certificate-file')} has expired`, GIVE_ANOTHER);
}
