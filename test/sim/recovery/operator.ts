import type { RecoveryOutlook } from '../../../src/protocol/recovery/outlook.ts';
import { resumeAll } from '../faults-of-pods.ts';
import type { World } from '../world.ts';

/** A careful operator who does what the scheduler asks for. Call the methods regularly. */
export interface Operator {
  /** Approves a recovery when asked. If the scheduler keeps waiting for hosts, switches them off and vouches for them. */
  attend(): void;
  /** Discards the old disks that the scheduler keeps for an operator, and those that no longer exist. */
  tidyUp(): void;
}

const REACTION_MS = 5_000;
/** Longer than all timeouts of a disaster, so that the scheduler does everything that it can do alone. */
export const PATIENCE_MS = 60_000;
const by = 'operator';

export function createOperator(world: World): Operator {
  const { clock } = world;
  let shown = { text: '', sinceMs: 0 };
  let actedAtMs = Number.NEGATIVE_INFINITY;
  const isReady = () => clock.monotonicMs() - actedAtMs >= REACTION_MS;
  return {
    attend: () => {
      const outlook = world.outlook();
      const nowMs = clock.monotonicMs();
      const text = `${outlook?.outage} ${outlook?.state}`;
      if (text !== shown.text) shown = { text, sinceMs: nowMs };
      if (outlook === null || outlook.state === 'recovering' || !isReady()) return;
      if (nowMs - shown.sinceMs < (outlook.state === 'asking' ? REACTION_MS : PATIENCE_MS)) return;
      actedAtMs = nowMs;
      respond(world, outlook);
    },
    tidyUp: () => {
      if (!isReady()) return;
      for (const { seat, state } of world.record()?.oldDisks ?? []) {
        const isOutOfReach = world.agentIdOf(seat.host) !== seat.agentId;
        if (state !== 'kept' && !(state === 'unread' && isOutOfReach)) continue;
        actedAtMs = clock.monotonicMs();
        world.send({ kind: 'discard-disk', seat: seat.id, by });
      }
    },
  };
}

function respond(world: World, { state, message, members, outage, choices }: RecoveryOutlook): void {
  const record = world.record();
  if (record?.plans.paused.some(({ plan }) => plan === 'recovery') === true) {
    resumeAll(world);
    return;
  }
  const unreachable = members.filter(({ fate }) => fate === 'unreachable').map(({ hostname }) => hostname);
  for (const { hostname, host } of record?.seats ?? []) {
    const isAnswering = message.includes(`${hostname}; stop that process`);
    if (isAnswering) world.killSupervisor(host, { orphan: false });
    if (isAnswering) world.killEtcd(host);
    if (unreachable.includes(hostname)) world.reboot(host);
  }
  if (state !== 'asking' && unreachable.length === 0) return;
  // Without a choice, `recover` is refused. Marking the agents gone lets the scheduler reach a verdict.
  for (const { agentId, fate } of choices.length === 0 ? members : []) {
    if (fate === 'unreachable') void world.markGone(agentId);
  }
  const mayDropAuthentication = message.includes('--allow-no-authentication');
  world.send({ kind: 'recover', by, outage, source: null, hostsOff: unreachable, mayDropAuthentication });
}
