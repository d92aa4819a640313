import type { Finding } from '../../assessment/problems.ts';
import { command, option, sentences, withMessageFields } from '../../base/message.ts';
import type { TlsView } from '../../protocol/api/tls-view.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { grantValidity, renewalAtMs } from '../../protocol/tls/authority.ts';
import { revokedSerials } from '../../protocol/tls/issued.ts';
import {
  authorityEndOf,
  type Grant,
  type Staged,
  servesPlain,
  servesTls,
} from '../../protocol/tls/member-tls.ts';
import type { Spec } from '../../reconcile/observation.ts';
import { authorityNoticesOf } from './authority-notices.ts';
import type { SchedulerSnapshot } from './snapshot.ts';
import { exposureWarnings } from './tls-warnings.ts';

export type Closure = 'open' | 'closed' | 'unknown';

type Source = Pick<SchedulerSnapshot, 'record' | 'observation' | 'authority'>;

export function tlsViewOf({ record, observation, authority }: Source, spec: Pick<Spec, 'tls'>): TlsView {
  const tls = record?.tls;
  const seats = record?.seats.filter(({ lost }) => lost === null) ?? [];
  const statusOf = (seat: Seat) => observation?.members.get(seat.id)?.status?.tls;
  // A member that has yet to be restarted still serves what it was started with.
  const stages = seats.flatMap((seat): Staged[] => {
    const running = statusOf(seat)?.running;
    return running == null ? [seat] : [{ tls: running }];
  });
  const revoked = [...revokedSerials(tls?.issued ?? []), ...(tls?.inheritedRevocations ?? [])];
  // A closed cluster needs no option, but `tls close` does.
  const isOff =
    spec.tls?.isRequired === false && (spec.tls.isAbsent !== true || tls?.keepsOldScheme === true);
  const lacksOption = tls?.wanted === 'required' && isOff;
  const state = {
    wanted: tls?.wanted ?? 'off',
    isChanging: tls?.change != null,
    servesPlain: tls === undefined || stages.some(servesPlain),
    servesTls: stages.some(servesTls),
  };
  return {
    ...state,
    notices: [
      ...(record?.epoch.phase === 'formed' ? openNotices(state, lacksOption) : []),
      ...(lacksOption ? [FORGOTTEN] : []),
      ...(tls?.signer == null ? [] : authorityNoticesOf(spec, tls, observation)),
      ...(tls === undefined ? [] : exposureWarnings(authority)),
      ...(tls?.signer != null && authority?.problem === null ? copyNotices(authority) : []),
    ].map(withMessageFields),
    authorities: (tls?.authorities ?? []).map(({ id, notAfterMs, isGiven, pki }) => ({
      id,
      ...(isGiven && { isGiven }),
      signs: id === tls?.signer?.id,
      hasKey: observation?.authorities?.some((held) => held.id === id) ?? null,
      notAfterMs: authorityEndOf({ notAfterMs, pki }),
    })),
    members: (tls === undefined ? [] : seats).map((seat) => {
      const { stored = null, running = null } = statusOf(seat) ?? {};
      return {
        slot: seat.slot,
        stage: running?.stage ?? null,
        certificate: stored?.grant == null ? null : certificateOf(stored.grant),
        hasRevocations: !servesTls(seat) || revoked.every((serial) => stored?.revoked.includes(serial)),
      };
    }),
    issued: (tls?.issued ?? []).map(({ by, notBeforeMs, ...shown }) => shown),
  };
}

function certificateOf(grant: Grant): TlsView['members'][number]['certificate'] {
  const { authority, notAfterMs } = grant;
  return { authority, renewAtMs: renewalAtMs(grantValidity(grant)), notAfterMs };
}

/** An earlier default has left the cluster open, and nobody has chosen that (rule D2). */
export function openByDefaultWarnings(
  { record }: Pick<Source, 'record'>,
  spec: Pick<Spec, 'tls'>,
): readonly Finding[] {
  if (spec.tls?.isAbsent !== true || record?.epoch.phase !== 'formed' || record.tls?.wanted === 'required')
    return [];

  const message = sentences`anyone who reaches a member can read and change all data; set ${option('--tls', 'required')}`;
  return [{ code: 'open-by-default', message }];
}

const FORGOTTEN: Finding = {
  code: 'tls-option-off',
  message: sentences`the cluster keeps TLS although ${option('--tls')} does not ask for it; set ${option('--tls', 'required')}, or run ${command('tls disable')}`,
};

function copyNotices({ copyProblem = null }: NonNullable<Source['authority']>): readonly Finding[] {
  if (copyProblem === null) return [];
  return [
    {
      code: 'ca-key-single',
      message: `the only copy of the CA’s key is in the scheduler’s state; ${copyProblem}`,
    },
  ];
}

/** Whether the cluster uses TLS. A record that is being rebuilt knows that only once a member has answered. */
export function closureOf({ record, observation }: Pick<Source, 'record' | 'observation'>): Closure {
  if (record?.tls !== undefined) return 'closed';
  const isHeard = [...(observation?.members.values() ?? [])].some(({ status }) => status !== null);
  return record === null || (record.epoch.phase === 'adopting' && !isHeard) ? 'unknown' : 'open';
}

function openNotices(
  state: Pick<TlsView, 'wanted' | 'isChanging' | 'servesPlain' | 'servesTls'>,
  lacksOption: boolean,
): readonly Finding[] {
  if (!state.servesTls) {
    const advice = state.wanted === 'off' ? sentences`; set ${option('--tls', 'required')}` : '';
    return [{ code: 'cluster-open', message: sentences`clients and peers need no certificate${advice}` }];
  }
  if (!state.servesPlain) return [];
  const old = state.wanted === 'off' ? 'TLS is still served too' : 'plain clients are still served';
  const advice =
    state.isChanging || lacksOption
      ? ''
      : sentences`; when all clients have moved, run ${command('tls close')}`;
  return [{ code: 'old-scheme-open', message: sentences`${old}${advice}` }];
}
