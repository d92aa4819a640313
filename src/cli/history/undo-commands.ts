import type { ScopeArguments } from '../../undo/history/history.ts';
import type { PreparedUndo, UndoReport } from '../../undo/ports.ts';
import type { UndoPoint } from '../../undo/request.ts';
import type { UndoFlags } from './history-flags.ts';
import { argumentsText, type Options, undoCommand } from './history-text.ts';

/* The command lines that an undo prints. */

export function momentOf(point: UndoPoint): Options {
  if ('place' in point) return { to: point.revision, snapshot: point.place };
  return { to: point.revision, epoch: point.ancestry.epoch.document.epoch };
}

/** The options that repeat this undo. */
export const repetitionOf = (scope: ScopeArguments, flags: UndoFlags, moment: Options): string =>
  argumentsText(scope, { ...choicesOf(flags), ...moment });

/** This undo once more, with further options. */
export const commandWith = ({ scope, point }: PreparedUndo, flags: UndoFlags, more: Options): string =>
  commandOf(scope, flags, { ...choicesOf(flags), ...momentOf(point), ...more });

/** The undo of other keys, to the same moment. */
export function commandForScope(
  scope: ScopeArguments,
  { point }: Pick<PreparedUndo, 'point'>,
  flags: UndoFlags,
  more: Options,
): string {
  const { 'etcd-prefix': etcdPrefix, 'apiserver-has-key': keys } = choicesOf(flags);
  return commandOf(scope, flags, {
    'etcd-prefix': etcdPrefix,
    ...momentOf(point),
    ...more,
    'apiserver-has-key': keys,
  });
}

export function commandForKey(
  key: string | Buffer,
  undo: Pick<PreparedUndo, 'point'>,
  flags: UndoFlags,
  more: Options,
): string {
  return commandForScope({ kind: 'key', text: key }, undo, flags, more);
}

/** The command that takes back the writes of this undo, and leaves later writes of others alone. */
export function inverseOf({ scope, done }: UndoReport, flags: UndoFlags): string | null {
  if (done?.inverse == null) return null;
  return commandOf(scope, flags, {
    'etcd-prefix': 'etcdPrefix' in scope ? scope.etcdPrefix || '/' : flags.etcdPrefix,
    cascade: flags.cascade,
    ...done.inverse,
    overwrite: true,
    prune: true,
  });
}

function choicesOf(flags: UndoFlags): Options {
  return {
    // An exception takes its namespace from there.
    ...(flags.except && flags.object && { namespace: flags.namespace }),
    except: flags.except,
    'etcd-prefix': flags.etcdPrefix === '' ? '/' : flags.etcdPrefix,
    cascade: flags.cascade,
    until: flags.until,
    'before-deletion': flags.beforeDeletion,
    overwrite: flags.overwrite,
    prune: flags.prune,
    'include-expired': flags.includeExpired,
    'apiserver-has-key': flags.apiserverHasKey?.join(','),
    'into-other-cluster': flags.intoOtherCluster,
  };
}

const commandOf = (scope: ScopeArguments, flags: UndoFlags, options: Options): string =>
  undoCommand(flags, scope, {
    ...options,
    'into-other-cluster': flags.intoOtherCluster,
    endpoints: flags.endpoints?.join(','),
    cacert: flags.cacert,
    cert: flags.cert,
    key: flags.key,
    'etcd-user': flags.etcdUser,
    'etcd-password-file': flags.etcdPasswordFile,
  });
