import { type ClusterRecord, isUninstalling } from '../protocol/record/cluster-record.ts';
import { type AppliedCommand, already, type CommandContext, refused, WAIT_HINT } from './command-answers.ts';
import { applyCertificateCommand, type CertificateCommand } from './commands/certificate-commands.ts';
import { applyDiscardCommand, type DiscardCommand } from './commands/discard-command.ts';
import { applyDrillCommand, type DrillCommand } from './commands/drill-command.ts';
import { applyMoveCommand, type MoveCommand } from './commands/move-commands.ts';
import { applyPlanCommand, type PlanCommand } from './commands/plan-commands.ts';
import { applyPodCommand, type MoveLeaderCommand, type PodCommand } from './commands/pod-commands.ts';
import { applyRecoveryCommand, type RecoveryCommand } from './commands/recovery-commands.ts';
import { applyScaleCommand, type ScaleCommand } from './commands/scale-command.ts';
import { applySpaceCommand, type DefragmentCommand, type DisarmCommand } from './commands/space-commands.ts';
import { applyTlsCommand, type TlsCommand } from './commands/tls-commands.ts';
import {
  cancelUninstall,
  refuseWhileUninstalling,
  requestUninstall,
  type UninstallRequest,
} from './commands/uninstall-commands.ts';

/** An operator command. Its effect is stored in the cluster record so that it survives a scheduler restart. */
export type OperatorCommand =
  | ({ readonly kind: 'uninstall' } & UninstallRequest)
  | { readonly kind: 'cancel-uninstall'; readonly by: string }
  | PodCommand
  | MoveLeaderCommand
  | DefragmentCommand
  | DisarmCommand
  | ScaleCommand
  | RecoveryCommand
  | MoveCommand
  | DiscardCommand
  | DrillCommand
  | TlsCommand
  | CertificateCommand
  | PlanCommand;

/** Computes the result of a command. The caller must store the returned record before sending the response. */
export function applyCommand(
  record: ClusterRecord,
  command: OperatorCommand,
  context: CommandContext,
): AppliedCommand {
  const { wallMs } = context.seen;
  if (command.kind === 'uninstall') return requestUninstall(record, command, wallMs);
  if (command.kind === 'cancel-uninstall') return cancelUninstall(record, command.by, wallMs);
  if (isUninstalling(record)) {
    // An uninstall is never paused, so `continue` has nothing to do.
    const isContinued = command.kind === 'plan' && command.verb === 'continue';
    return isContinued
      ? { record, answer: already('the plan is not paused') }
      : refuseWhileUninstalling(record);
  }
  if (command.kind === 'tls') return applyTlsCommand(record, command, context);
  if (command.kind === 'certificate') return applyCertificateCommand(record, command, context.seen);
  if (command.kind === 'move-in') return applyMoveCommand(record, command, context);
  if (command.kind === 'discard-disk') return applyDiscardCommand(record, command, context);
  if (command.kind === 'recover' || command.kind === 'restore')
    return applyRecoveryCommand(record, command, context);
  if (record.recovery !== null && command.kind !== 'plan') {
    return { record, answer: refused('a recovery is in progress', WAIT_HINT) };
  }
  switch (command.kind) {
    case 'pod':
    case 'move-leader':
      return applyPodCommand(record, command, context);
    case 'scale':
      return applyScaleCommand(record, command, context);
    case 'drill':
      return applyDrillCommand(record, command, context);
    case 'plan':
      return applyPlanCommand(record, command, context);
    case 'defragment':
    case 'disarm':
      return applySpaceCommand(record, command, context);
  }
}
