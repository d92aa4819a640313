import { createInterface } from 'node:readline';

/**
 * Asks a question on stderr and reads the answer from stdin, which may be a pipe. Unless the user agrees, sets the
 * exit code to 1.
 * @param signal ends the wait, for a command that handles SIGINT itself
 */
export async function confirm(
  question: string,
  flags: { readonly yes?: true },
  signal?: AbortSignal,
): Promise<boolean> {
  if (flags.yes === true) return true;
  process.stderr.write(`${question} [y/N] `);
  const answer = await readLine(signal);
  // End the prompt's line, unless a terminal has already echoed the user's line break.
  if (answer === null || !process.stdin.isTTY) process.stderr.write('\n');
  if (/^\s*y(es)?\s*$/i.test(answer ?? '')) return true;
  process.stderr.write(`Nothing was changed.${answer === null ? ' To skip the question, add --yes.' : ''}\n`);
  process.exitCode = 1;
  return false;
}

async function readLine(signal: AbortSignal | undefined): Promise<string | null> {
  try {
    for await (const line of createInterface({ input: process.stdin, signal })) return line;
    return null;
  } finally {
    // An open pipe would keep the process alive.
    process.stdin.destroy();
  }
}
