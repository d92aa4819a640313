import { CodedError } from '../../base/errors.ts';

/** `backup undo` has refused to start, or has stopped half-way. */
export class UndoError extends CodedError<
  /** The namespace did not exist at the chosen moment, or was already being deleted. */
  | 'no-namespace'
  /** Kubernetes is still deleting the namespace, and would delete its objects again. */
  | 'namespace-terminating'
  /** The keys might not fit within etcd's quota. */
  | 'over-quota'
  /** The cluster is not serving, or the scheduler does not know how full its databases are. */
  | 'not-serving'
  /** The undo has stopped after it began to write. Running the command again continues the work. */
  | 'unfinished'
> {}
