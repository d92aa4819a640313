/** One way of writing a location or the spool. Only the loop runs a job, and it runs it again after a pause. */
export interface Job {
  readonly pause: { readonly firstMs: number; readonly msMax: number };
  /** One turn. Once it has settled, the next job may begin. */
  run(signal: AbortSignal): Promise<void>;
  /** Records why the turn has failed. A `steady` one has worked for long enough to reset the pause. */
  onFailure(error: unknown, tookMs: number): 'steady' | 'failing' | 'fenced';
}

/** What the loop shows of the place for one job. */
export interface Assignment<Name extends string, J> {
  readonly name: Name | 'none';
  readonly job: J | null;
  readonly phase: 'idle' | 'running' | 'pause';
  /** Ends the turn, or the pause. The next turn begins at once. */
  restart(): void;
}
