import { prettyJson } from './output.ts';

/** Has the form of the API's errors. */
export interface JsonFailure {
  readonly error: string;
  readonly hint?: string | undefined;
}

let failure: JsonFailure = { error: 'the command has failed or was interrupted; see stderr' };

/** Call this wherever a command tells stderr why it fails. */
export function noteFailure(noted: JsonFailure): void {
  failure = noted;
}

/**
 * Makes a command that fails without a result print its failure on stdout, so that `--json` always yields a document. A
 * result that comes with a failure, such as the findings of a check, stays the only one.
 */
export function printFailureAsJson(): void {
  const { stdout } = process;
  const write = stdout.write.bind(stdout);
  let hasResult = false;

  // Only pipes and terminals count their bytes, and stdout may be a file.
  stdout.write = ((...args: Parameters<typeof write>): boolean => {
    hasResult ||= args[0].length > 0;
    return write(...args);
  }) as typeof stdout.write;

  process.once('exit', (code) => {
    if (code !== 0 && !hasResult) write(`${prettyJson(failure)}\n`);
  });
}
