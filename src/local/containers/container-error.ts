import { CodedError } from '../../base/errors.ts';

/** Thrown if a task cannot be started. The framework receives the error message in the task's status update. */
export class ContainerError extends CodedError<
  'executor-start-failed' | 'executor-crashed' | 'bad-volume' | 'too-many-uris'
> {}
