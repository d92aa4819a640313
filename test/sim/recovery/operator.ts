import type { SourceChoice } from '../../../src/protocol/record/recovery.ts';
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

/** @param preferred the source that the operator chooses if it is offered. Otherwise the scheduler chooses. */
export function createOperator(world: World, preferred: SourceChoice = 'all'): Operator {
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
      respond(world, outlook, preferred);
    },
    tidyUp: () => {
      if (!isReady()) return;
      const { oldDisks = [], keptOldData = [] } = world.record() ?? {};
      const unwanted = oldDisks.filter(
        ({ seat, state }) =>
          state === 'kept' || (state === 'unread' && world.agentIdOf(seat.host) !== seat.agentId),
      );
      for (const seat of [...unwanted.map((disk) => disk.seat.id), ...keptOldData]) {
        actedAtMs = clock.monotonicMs();
        world.send({ kind: 'discard-disk', seat, by });
      }
    },
  };
}

function respond(
  world: World,
  { state, message, members, outage, choices, dropsAuthentication }: RecoveryOutlook,
  preferred: SourceChoice,
): void {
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
  const source = choices.find((choice) => choice.source === preferred)?.source ?? null;
  const mayDropAuthentication = dropsAuthentication === true;
  world.send({ kind: 'recover', by, outage, source, hostsOff: unreachable, mayDropAuthentication });
}
