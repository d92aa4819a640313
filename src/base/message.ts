import { quote } from './shell-quote.ts';

/*
 * A message for people names our commands, options and files as values, because each reader has other words for them.
 * `src/assessment/advice.ts` renders them. The text between them is never searched or changed.
 */

export interface CommandPart {
  /** Our own words after `etcd-mesos`. */
  readonly command: string;
  /** The words that follow, not yet quoted. They may come from a user. */
  readonly values: readonly string[];
}

export interface OptionPart {
  /** The flag, such as `--mem`. */
  readonly option: string;
  readonly value?: string | undefined;
  readonly isMention?: boolean | undefined;
  /** Whether it stands between backticks. */
  readonly isCode?: boolean | undefined;
}

export type Part =
  | string
  | CommandPart
  | OptionPart
  | { readonly commandName: string; readonly flag?: string | undefined }
  | { readonly file: string };

/** In a log, in JSON and as a string, it is the plain text: with flags, and with commands that are not completed. */
export class Sentences {
  readonly parts: readonly Part[];

  constructor(parts: readonly Part[]) {
    this.parts = parts;
  }

  toString(): string {
    return this.parts.map(plainPart).join('');
  }

  toJSON(): string {
    return this.toString();
  }
}

export type Message = string | Sentences;

/** Like a template literal, but keeps the parts of the messages in it. */
export function sentences(
  texts: TemplateStringsArray,
  ...values: readonly (Message | number | bigint)[]
): Message {
  const pieces: Message[] = [];
  for (const [index, text] of texts.entries()) {
    const value = values[index] ?? '';
    pieces.push(text, value instanceof Sentences ? value : String(value));
  }
  return joinMessages(pieces);
}

/** Returns a string if all messages are strings. */
export function joinMessages(messages: readonly Message[], separator = ''): Message {
  if (messages.every((message) => typeof message === 'string')) return messages.join(separator);

  const parts = messages.flatMap((message) => [separator, ...listParts(message)]).slice(1);
  return new Sentences(parts.filter((part) => part !== ''));
}

/** Puts each message on a line of its own, and leaves out repetitions. */
export function joinDistinctLines(messages: readonly Message[]): Message {
  const byText = new Map(messages.map((message) => [String(message), message]));
  return joinMessages([...byText.values()], '\n');
}

/** A command that the reader can paste. It gets the options that lead to the reader's cluster. */
export function command(words: string, ...values: readonly string[]): Message {
  return new Sentences([{ command: words, values }]);
}

/** A command that is only mentioned, by its short name. */
export function commandName(words: string, flag?: string): Message {
  return new Sentences([{ commandName: words, flag }]);
}

/** One of the options in `src/protocol/options/`, which the reader may have to change. */
export function option(flag: string, value?: string): Message {
  return new Sentences([{ option: flag, value }]);
}

/** An option that is only mentioned, so the reader is not told how to change it. */
export function optionName(flag: string): Message {
  return new Sentences([{ option: flag, isMention: true }]);
}

/** A file that the reader must edit, and that a running scheduler reads again. */
export function watchedFile(name: string): Message {
  return new Sentences([{ file: name }]);
}

export function listParts(message: Message): readonly Part[] {
  return typeof message === 'string' ? [message] : message.parts;
}

/** What follows the program's name, quoted for a shell. */
export function commandWords(part: CommandPart): string {
  return [part.command, ...part.values.map(quote)].join(' ');
}

export function plainPart(part: Part): string {
  if (typeof part === 'string') return part;
  if ('file' in part) return part.file;
  if ('command' in part) return `etcd-mesos ${commandWords(part)}`;
  if ('commandName' in part) {
    const name = `\`${part.commandName}\``;
    return part.flag === undefined ? name : `${name} with \`${part.flag}\``;
  }

  const flag = plainOption(part);
  return part.isCode ? `\`${flag}\`` : flag;
}

/** As in the manual, a keyword follows `=`, and any other value a space. */
function plainOption({ option: flag, value }: OptionPart): string {
  if (value === undefined) return flag;
  return /^[a-z]+$/.test(value) ? `${flag}=${value}` : `${flag} ${quote(value)}`;
}

/** A message in an error or in the API: its plain text, and its parts beside that if it has any. */
export interface MessageFields {
  readonly message: string;
  readonly parts?: readonly Part[] | undefined;
}

export interface HintFields {
  readonly hint?: string | undefined;
  readonly hintParts?: readonly Part[] | undefined;
}

export function messageFields(message: Message): MessageFields {
  return typeof message === 'string' ? { message } : { message: String(message), parts: message.parts };
}

export function withMessageFields<T extends { readonly message: Message }>(
  value: T,
): Omit<T, 'message'> & MessageFields {
  return { ...value, ...messageFields(value.message) };
}

export function hintFields(hint: Message | undefined): HintFields {
  if (hint === undefined) return {};
  return typeof hint === 'string' ? { hint } : { hint: String(hint), hintParts: hint.parts };
}

/** The text wins if the parts say something else, for example because the text was shortened later. */
export function readMessage({ message, parts }: MessageFields): Message {
  if (parts === undefined) return message;

  const whole = new Sentences(parts);
  return String(whole) === message ? whole : message;
}

export function readHint({ hint, hintParts }: HintFields): Message | undefined {
  return hint === undefined ? undefined : readMessage({ message: hint, parts: hintParts });
}
