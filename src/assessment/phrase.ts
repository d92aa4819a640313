/** Whether a piece of the status is good or bad news. The terminal and the status page show this as a colour. */
export type Tone = 'good' | 'warning' | 'bad';
export type Standing = Tone | 'unknown';

export interface Highlight {
  readonly text: string;
  readonly tone: Tone;
}

/** A line of text in which some parts are highlighted. */
export type Phrase = readonly (string | Highlight)[];

export interface NextStep {
  readonly advice: string;
  /** The words after `etcd-mesos`. */
  readonly command: string;
}

/** A phrase with a label that names its subject, such as a slot or a plan. */
export interface StatusLine {
  /** `null` if the line is about the whole cluster. */
  readonly label: string | null;
  readonly phrase: Phrase;
}

export const highlight = (text: string, tone: Tone): Highlight => ({ text, tone });
export const plainText = (phrase: Phrase): string =>
  phrase.map((part) => (typeof part === 'string' ? part : part.text)).join('');
export const statusLine = (label: string | null, ...phrase: Phrase): StatusLine => ({ label, phrase });
