import { CodedError } from '../base/errors.ts';
import { command, sentences } from '../base/message.ts';

/** `backup undo` has refused to start, or has stopped half-way. */
export class UndoError extends CodedError<
  /** The namespace did not exist at the chosen moment, or was already being deleted. */
  | 'no-namespace'
  /** None of the objects that `--object` names existed at the chosen moment. */
  | 'no-object'
  /** Kubernetes is still deleting the namespace, and that did not begin in the chosen period. */
  | 'namespace-terminating'
  /** The archive does not hold the chosen moment yet, or the values that would be overwritten or deleted. */
  | 'not-archived'
  /** The backup may be another cluster's, and `--into-other-cluster` does not name this one. */
  | 'wrong-cluster'
  /** The keys might not fit within etcd's quota. */
  | 'over-quota'
  /** The cluster is not serving, or the scheduler does not know how full its databases are. */
  | 'not-serving'
  /** The undo has stopped after it began to write. Running the command again continues the work. */
  | 'unfinished'
> {}

export const notServing = (): UndoError =>
  new UndoError('not-serving', 'the cluster is not serving, so no key can be put back', {
    hint: sentences`Nothing was changed. See ${command('status')}.`,
  });
