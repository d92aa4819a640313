import { CodedError, describeError } from '../base/errors.ts';
import { type Message, readHint, readMessage } from '../base/message.ts';
import { printable } from '../base/printable-text.ts';
import { OptionsError } from '../protocol/options/option-sources.ts';
import { exitCodeOf } from '../runtime/exit-code.ts';
import { markAsError } from '../runtime/log/journal.ts';
import { systemErrorHint } from '../runtime/machine/system-error.ts';
import { paintFor } from './common/colours.ts';
import { dcosMode } from './common/dcos-mode.ts';
import { applyLines, forReader } from './common/reader.ts';

/** The result of a command could not be written to stdout. */
export class OutputError extends CodedError<'output-lost'> {
  constructor(cause: unknown) {
    super('output-lost', `the output could not be written: ${describeError(cause)}`, {
      cause,
      hint: 'The command finished, but its output was lost. Free some disk space, or write the output somewhere else.',
    });
  }
}

/**
 * Prints a fatal error and its hint to stderr. A stack trace is printed only for unexpected errors (bugs).
 * @returns the exit code.
 */
export async function reportFailure(
  error: unknown,
  program: string = dcosMode() === null ? 'etcd-mesos' : 'dcos etcd',
): Promise<number> {
  const head = paintFor(process.stderr, process.env)(`${program}:`, 'red');
  const systemHint = systemErrorHint(error);
  if (error instanceof OptionsError) {
    await write(error.problems.map(({ message, hint }) => `${head} ${formatError(message, hint)}`).join(''));
  } else if (error instanceof CodedError) {
    await write(`${head} ${formatError(readMessage(error), readHint(error))}`);
  } else if (systemHint !== null) {
    await write(`${head} ${formatError(describeError(error), systemHint)}`);
  } else {
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
    await write(`${head} this is a bug in etcd-mesos, please report it:\n${stack}\n`);
  }
  return exitCodeOf(error);
}

/** Formats an error and its hint for the terminal. Replaces control characters, because the message is untrusted. */
function formatError(message: Message, hint: Message = ''): string {
  const lines = `${forReader(message)}\n${forReader(hint)}`.split('\n').filter((line) => line !== '');
  return [...lines, ...applyLines([message, hint])]
    .map((line, index) => `${index === 0 ? '' : '  '}${printable(line)}\n`)
    .join('');
}

/** Resolves once the text is flushed, so that piped output is not lost when the process exits. */
async function write(text: string): Promise<void> {
  await new Promise<void>((resolve) => {
    process.stderr.write(markAsError(text), () => resolve());
  });
}
