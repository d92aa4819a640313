type End = (outcome: {
  readonly task: { readonly result?: { readonly state: string } | undefined };
}) => unknown;

/** What ends the things that a test has started: the test's context, or {@link Cleanups}. */
export interface Cleanup {
  onTestFinished(end: End): void;
}

/** For surroundings that outlive one test, or that a benchmark uses. */
export interface Cleanups extends Cleanup {
  /** Ends everything, the most recently added first. One failure does not keep the rest running. */
  run(hasFailed: boolean): Promise<void>;
}

export function createCleanups(): Cleanups {
  const ends: End[] = [];
  return {
    onTestFinished: (end) => void ends.push(end),
    run: async (hasFailed) => {
      await using stack = new AsyncDisposableStack();
      const task = { result: { state: hasFailed ? 'fail' : 'pass' } };
      for (const end of ends.splice(0)) stack.defer(async () => void (await end({ task })));
    },
  };
}
