import { assert } from '../../base/assert.ts';
import { countOf } from '../../base/quantities.ts';
import type { CutOver } from '../../protocol/record/move.ts';
import { stageOf } from '../../protocol/record/move-stage.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { DataFile } from '../../protocol/recovery/jobs.ts';
import type { Draft, Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import type { StepOutcome } from '../recovery-kinds.ts';
import type { MemberFate } from './fates.ts';
import { tookMsOf } from './lifecycle.ts';
import { writeDrafts } from './new-data.ts';
import { breachOf, currentAnswer } from './old-etcd.ts';
import type { MovingProxy, OldState } from './requests.ts';
import { cancelled, recovering } from './situation.ts';

/* The steps that a move has before and after those of every recovery. move-in.ts aborts them. */

/** How long the old revision must stand still before the fence (rule M2). */
const QUIET_MS = 500;
/** What a cut-over takes beyond its rehearsal: the hold, the quiet, the fence, and the start of etcd on the data. */
const FIXED_MS = 2_100;
const START_BYTES_PER_MS = 300_000;

const PROXY_OBSTACLES: Readonly<Record<string, string>> = {
  'own-tls': 'has a client that speaks TLS itself',
  'no-new-member': 'cannot reach all new members; see etcd-mesos proxy status on its host',
};

export function obstacleOf({ address, obstacle }: MovingProxy): Objection {
  return obstacle === null ? null : `the proxy on ${address} ${PROXY_OBSTACLES[obstacle] ?? 'is not ready'}`;
}

function partsOf(pass: Pass): { cutOver: Draft<CutOver>; old: OldState | null } {
  const { move, recovery } = pass.record;
  const stage = move && stageOf(move, recovery);
  assert(move !== undefined && stage?.kind === 'cutting-over', 'a cut-over is stored with its recovery');
  return { cutOver: stage.cutOver, old: currentAnswer(pass, move)?.state ?? null };
}

export function holdRequests(pass: Pass): StepOutcome {
  const { cutOver } = partsOf(pass);
  const { proxies } = pass.seen.recovery;
  if (cutOver.proxies.some((id) => proxies.every((proxy) => proxy.id !== id)))
    return cancelled('a proxy has fallen silent before it confirmed its hold');
  const [obstacle] = proxies.flatMap((proxy) => obstacleOf(proxy) ?? []);
  if (obstacle !== undefined) return cancelled(obstacle);
  const busy = proxies.filter(({ held }) => held !== cutOver.alarm).length;
  return busy === 0 ? 'done' : recovering(`waiting for the requests in ${countOf(busy, 'proxy', 'proxies')}`);
}

export function awaitQuiet(pass: Pass): StepOutcome {
  const { cutOver, old } = partsOf(pass);
  if (!cutOver.allowsDirectWrites) {
    if (old !== null && old.revision !== old.first.revision)
      return cancelled(
        'the old revision has moved during the hold. Either a client bypasses the proxies, or a lease has ended',
      );
    if (old === null || old.first.ageMs < QUIET_MS) return recovering('watching the old revision');
  }
  cutOver.isRaised = true;
  return 'done';
}

export function awaitFence(pass: Pass): StepOutcome {
  const { cutOver, old } = partsOf(pass);
  return old?.alarms.includes(cutOver.alarm) === true ? 'done' : recovering('raising the alarm');
}

/** The commit point of a move (rule M3), and the end of a rehearsal. */
export function compareAndCommit(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const { move, size } = pass.record;
  const { file, founders } = recovery;
  assert(move !== undefined && file !== null, 'a move compares the file that it has built');
  const old = currentAnswer(pass, move)?.state;
  if (old?.users === undefined) return recovering('asking the old cluster once more');
  if (file.origin === undefined) return cancelled('the members’ supervisor is too old for a move');
  if (old.users === null) return cancelled('the old cluster does not tell whether its users have changed');
  if (founders.length < size) return cancelled(`only ${founders.length} of ${size} members have the data`);
  if (file.authentication && pass.record.tls === undefined && pass.spec.hasPassword !== true)
    return cancelled('the data has authentication, so the new cluster needs TLS or --etcd-password-file');
  if (stageOf(move, recovery).kind === 'rehearsing') {
    const pauseMs = tookMsOf(pass, recovery) + FIXED_MS + file.sizeBytes / START_BYTES_PER_MS;
    const found = {
      sizeBytes: file.sizeBytes,
      leases: file.origin.leases,
      hasElections: old.hasElections === true,
    };
    move.rehearsal = { id: recovery.id, atMs: pass.seen.wallMs, pauseMs: Math.round(pauseMs), ...found };
    pass.record.recovery = null;
    return recovering('the rehearsal has passed');
  }
  const difference = differenceOf(file, partsOf(pass).cutOver, old);
  if (difference !== null) return cancelled(difference);
  file.provenRevision = file.revision;
  const outcome = writeDrafts(pass, recovery, fates);
  if (pass.record.epoch.phase === 'formed') move.state = 'committed';
  return outcome;
}

function differenceOf(file: DataFile, { alarm, hashed }: CutOver, old: OldState): Objection {
  const { origin, revision, authentication } = file;
  if (origin?.alarms.includes(alarm) !== true) return 'the snapshot was not taken under the alarm';
  const breach = breachOf(old, alarm, revision);
  if (breach !== null) return breach;
  const isSame = hashed?.revision === revision && hashed.compactRevision === origin.compactRevision;
  if (!isSame || hashed.hash !== origin.hash)
    return 'the snapshot’s hash differs from the old cluster’s. Compare its members with etcdctl endpoint hashkv';
  const hasSameUsers = old.users?.revision === origin.authRevision && old.users.isEnabled === authentication;
  return hasSameUsers ? null : 'the users of the old cluster have changed since the snapshot';
}
