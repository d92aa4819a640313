import { joinMessages, type Message } from '../base/message.ts';

/** Whether a piece of the status is good or bad news. The terminal and the status page show this as a colour. */
export type Tone = 'good' | 'warning' | 'bad';
export type Standing = Tone | 'unknown';

export interface Highlight {
  readonly text: Message;
  readonly tone: Tone;
}

/** A line of text in which some parts are highlighted. */
export type Phrase = readonly (Message | Highlight)[];

export interface NextStep {
  readonly advice: Message;
  /** The words after `etcd-mesos`. */
  readonly command: string;
}

/** A phrase with a label that names its subject, such as a slot or a plan. */
export interface StatusLine {
  /** `null` if the line is about the whole cluster. */
  readonly label: string | null;
  readonly phrase: Phrase;
  /** The page shows such a line. A command does so only with `--verbose`, or if the line has bad news. */
  readonly isDetail?: true;
}

export const highlight = (text: Message, tone: Tone): Highlight => ({ text, tone });
export const isHighlight = (part: Phrase[number]): part is Highlight =>
  typeof part === 'object' && 'tone' in part;
export const withoutTones = (phrase: Phrase): Message =>
  joinMessages(phrase.map((part) => (isHighlight(part) ? part.text : part)));
export const plainText = (phrase: Phrase): string => String(withoutTones(phrase));
export const statusLine = (label: string | null, ...phrase: Phrase): StatusLine => ({ label, phrase });
export const asDetail = (line: StatusLine): StatusLine => ({ ...line, isDetail: true });
