import { createInterface, type Interface } from 'node:readline';

const NOTHING_CHANGED = 'Nothing was changed.';

/** Asks questions on stderr and reads the answers from stdin, which may be a pipe. */
export class Questions {
  readonly #isAgreed: boolean;
  readonly #signal: AbortSignal | undefined;
  #input: { readonly reader: Interface; readonly lines: AsyncIterator<string> } | null = null;

  /** @param signal ends the wait, for a command that handles SIGINT itself */
  constructor({ yes }: { readonly yes?: true }, signal?: AbortSignal) {
    this.#isAgreed = yes === true;
    this.#signal = signal;
  }

  /** Unless the user agrees, prints `refusal` and sets the exit code to 1. */
  async ask(question: string, refusal = NOTHING_CHANGED): Promise<boolean> {
    return this.#isAgreed || (await this.#ask(question, refusal, '--yes'));
  }

  /**
   * Like {@link ask}, for a question that `--yes` does not answer (rule H3).
   * @param flag the option that does
   */
  async askBeyondYes(question: string, flag: string): Promise<boolean> {
    // A script that passes `--yes` expects no question, and its input may never end.
    if (!this.#isAgreed || process.stdin.isTTY) return await this.#ask(question, NOTHING_CHANGED, flag);

    return refuse(`${NOTHING_CHANGED} To go on all the same, add ${flag}.`);
  }

  async #ask(question: string, refusal: string, flag: string): Promise<boolean> {
    process.stderr.write(`${question} [y/N] `);
    const answer = await this.#readLine();

    // End the prompt's line, unless a terminal has already echoed the user's line break.
    if (answer === null || !process.stdin.isTTY) process.stderr.write('\n');

    if (/^\s*y(es)?\s*$/i.test(answer ?? '')) return true;

    return refuse(answer === null ? `${refusal} To skip the question, add ${flag}.` : refusal);
  }

  /** Call this after the last question. An open pipe would keep the process alive. */
  close(): void {
    if (this.#input === null) return;
    this.#input.reader.close();
    process.stdin.destroy();
  }

  async #readLine(): Promise<string | null> {
    if (this.#input === null) {
      const reader = createInterface({ input: process.stdin, signal: this.#signal });
      this.#input = { reader, lines: reader[Symbol.asyncIterator]() };
    }

    const { done, value } = await this.#input.lines.next();
    return done === true ? null : value;
  }
}

function refuse(text: string): false {
  process.stderr.write(`${text}\n`);
  process.exitCode = 1;
  return false;
}

/** Asks a command's only question. */
export async function confirm(
  question: string,
  flags: { readonly yes?: true },
  signal?: AbortSignal,
): Promise<boolean> {
  const questions = new Questions(flags, signal);
  try {
    return await questions.ask(question);
  } finally {
    questions.close();
  }
}
