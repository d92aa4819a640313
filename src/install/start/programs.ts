import { hideCredentials } from '../../base/hide-credentials.ts';
import { printable } from '../../base/printable-text.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { eraseWaitingLine } from '../../runtime/log/waiting-line.ts';
import { attempt, type RunOptions } from '../../runtime/machine/run-program.ts';
import { SetupError } from '../setup/setup.ts';

export function say(text: string): void {
  eraseWaitingLine();
  for (const line of text.split('\n')) process.stderr.write(`${printable(line)}\n`);
}

/** Returns what the program prints, and rejects with its message if it fails. */
export async function run(words: readonly string[], options?: RunOptions): Promise<string> {
  const { stdout, failure } = await attempt(words, options);
  if (failure === null) return stdout;
  throw new SetupError('step-failed', `${lineOf(words.map(hideCredentials))} failed: ${failure}`, {
    hint: 'Correct the cause, and repeat your command. It continues where it stopped.',
  });
}
