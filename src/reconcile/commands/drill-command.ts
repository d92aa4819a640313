import { command as cliCommand, type Message, sentences } from '../../base/message.ts';
import type { LiveDrill, LiveDrillName } from '../../protocol/live-drill.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { openDisruption } from '../cluster/disruption.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandAnswer,
  type CommandContext,
  done,
  refused,
} from '../command-answers.ts';
import { refusalOfDrill, refusalOfVictim, unfitness } from '../drills/drill-conditions.ts';
import { endDrill } from '../drills/live-drill.ts';
import type { Membership } from '../members/membership.ts';
import { type Draft, freshStatus, type Pass, seatsOf } from '../pass.ts';
import { commandPod } from './pod-commands.ts';

export type DrillCommand = { readonly kind: 'drill'; readonly by: string } & (
  | { readonly verb: 'open'; readonly id: string; readonly name: LiveDrillName }
  | { readonly verb: 'break'; readonly id: string; readonly slot: string }
  | { readonly verb: 'abort' }
);

/** A drill is opened first, so that a refusal comes before its first write. Each command is safe to repeat. */
export function applyDrillCommand(
  record: ClusterRecord,
  command: DrillCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass, membership) => {
    if (command.verb === 'open') return open(pass, membership, command);
    const { drill } = pass.record;
    if (command.verb === 'abort') {
      if (drill?.ended !== null) return already('no drill is running on the cluster');
      endDrill(drill, 'aborted', `${command.by} aborted the drill`);
      return done(`aborted the drill ${drill.name}; whatever it broke is being repaired`);
    }
    if (drill?.id === command.id && drill.ended === null)
      return breakMember(pass, membership, drill, command);
    return refused(
      `the drill ${command.id} is not running`,
      sentences`Run ${cliCommand('drill history')} to see why.`,
    );
  });
}

function open(
  pass: Pass,
  membership: Membership | null,
  { id, name, by }: DrillCommand & { readonly verb: 'open' },
): CommandAnswer {
  const { record, seen } = pass;
  if (record.drill?.id === id && record.drill.name === name) return already(`the drill ${name} is open`);
  const refusal = refusalOfDrill(pass, membership, name);
  if (refusal !== null) return refused(sentences`cannot run the drill ${name}: ${refusal.why}`, refusal.hint);
  record.drill = {
    id,
    name,
    by,
    openedAtMs: seen.wallMs,
    victim: null,
    waitedMs: 0,
    stalledMs: 0,
    ended: null,
  };
  return done(`the drill ${name} is open`);
}

function breakMember(
  pass: Pass,
  membership: Membership | null,
  drill: Draft<LiveDrill>,
  { slot }: { readonly slot: string },
): CommandAnswer {
  const { id, name, by, victim } = drill;
  const reject = (why: Message, hint: Message): CommandAnswer =>
    refused(sentences`the drill ${name} cannot break ${slot}: ${why}`, hint);
  if (victim?.slot === slot) return already(`the drill has already broken ${slot}`);
  if (victim !== null) return reject(`it has already broken ${victim.slot}`, 'Run another drill.');
  const [seat] = seatsOf(pass, slot);
  if (seat === undefined)
    return reject('there is no such member', sentences`Run ${cliCommand('status')} to see the members.`);
  const refusal = unfitness(pass, membership) ?? refusalOfVictim(pass, membership, name, seat);
  if (refusal !== null) return reject(refusal.why, refusal.hint);
  const pid = freshStatus(pass, seat)?.etcd?.pid ?? 0;
  drill.victim = { slot, seat: seat.id, task: seat.task, pid, isHit: false };
  drill.waitedMs = 0;
  if (name === 'replace-member') {
    const replace = { kind: 'pod', verb: 'replace', slot, by: `a drill of ${by}`, force: false } as const;
    return commandPod(pass, membership, replace);
  }
  openDisruption(pass, seat, { id, kind: 'drill', by, reason: name, forced: false });
  return done(`killing the ${name === 'kill-supervisor' ? 'supervisor' : 'etcd process'} of ${slot}`);
}
