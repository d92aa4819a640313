import type { Message } from '../../base/message.ts';

/** One line for the person who has started `backup follow` on a terminal. */
export interface Line {
  /** As in the log, so that `--log-level` applies. */
  readonly level: 'info' | 'warn' | 'error';
  readonly text: Message;
  /** A command that the person can paste. It gets a line of its own. */
  readonly command?: Message;
}

export const info = (text: Message): Line => ({ level: 'info', text });
