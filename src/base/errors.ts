import { hintFields, type Message, messageFields, type Part, readHint } from './message.ts';

/**
 * The base class for all expected errors in this project. Each subclass defines its own codes. `code` is for programs,
 * while `message` and `hint` are for users.
 */
export abstract class CodedError<Code extends string> extends Error {
  readonly code: Code;
  /** Tells the user how to fix the problem. */
  readonly hint: string | undefined;
  // Private, so that a logged error shows only the plain texts.
  readonly #parts: readonly Part[] | undefined;
  readonly #hintParts: readonly Part[] | undefined;

  constructor(code: Code, message: Message, options: { cause?: unknown; hint?: Message | undefined } = {}) {
    super(String(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.name = new.target.name;
    this.code = code;
    this.hint = options.hint?.toString();
    this.#parts = messageFields(message).parts;
    this.#hintParts = hintFields(options.hint).hintParts;
  }

  get parts(): readonly Part[] | undefined {
    return this.#parts;
  }

  get hintParts(): readonly Part[] | undefined {
    return this.#hintParts;
  }
}

/** An expected error that no caller has to tell from others. */
export class OperatorError extends CodedError<'failed'> {
  /** 1 if the command did not succeed, and 2 if its input is invalid. */
  readonly exitCode: 1 | 2;

  constructor(message: Message, options: { hint: Message; exitCode: 1 | 2; cause?: unknown }) {
    super('failed', message, options);
    this.exitCode = options.exitCode;
  }
}

/** Returns the error's hint, or `fallback` if the error has no hint. */
export function hintOf(error: unknown, fallback: Message): Message {
  return (error instanceof CodedError ? readHint(error) : undefined) ?? fallback;
}

/** Whether `error` is a system error with one of the given codes, such as ENOENT. */
export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(String(error.code));
}

/** Joins the messages of an error and its causes into one line, skipping duplicates. */
export function describeError(error: unknown): string {
  const parts: string[] = [];
  let current: unknown = error;
  for (let depth = 0; depth < 5 && current !== undefined && current !== null; depth += 1) {
    const message = current instanceof Error ? current.message || current.name : String(current);
    if (message !== '' && !parts.some((part) => part.includes(message))) parts.push(message);
    current = current instanceof Error ? current.cause : undefined;
  }
  return parts.join(': ');
}
