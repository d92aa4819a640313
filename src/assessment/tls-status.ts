import { withTls } from '../base/http-address.ts';
import { readMessage, sentences } from '../base/message.ts';
import type { TlsView } from '../protocol/api/tls-view.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import { noticesOf } from './assess.ts';
import { highlight, type StatusLine, statusLine } from './phrase.ts';

/** The state of TLS in one line, and a further line for each notice. An older scheduler reports no state. */
export function tlsLines(tls: TlsView | undefined): readonly StatusLine[] {
  if (tls === undefined) return [];
  const notices = noticesOf(tls).map((notice) => [
    highlight(notice.code, 'warning'),
    sentences`: ${readMessage(notice)}`,
  ]);
  // An open cluster has a notice. One that is being formed or adopted may yet turn out to be closed.
  const isPlain = tls.wanted === 'off' && !tls.servesTls && !tls.isChanging;
  const phrases = isPlain ? notices : [[stateOf(tls)], ...notices];
  return phrases.map((phrase) => statusLine('tls', ...phrase));
}

/** The scheduler's address for requests with a token. Its port also serves HTTPS once the cluster has a CA. */
export function urlForTokens({ scheduler, tls }: PublishedView): string {
  const hasAuthority = tls !== undefined && tls.authorities.length > 0;
  return hasAuthority && URL.canParse(scheduler.url) ? withTls(scheduler.url) : scheduler.url;
}

function stateOf({ wanted, isChanging, servesPlain, authorities }: TlsView): string {
  if (wanted === 'off') return 'being switched off';
  if (isChanging && authorities.length > 1) return 'the CA is being replaced';
  return servesPlain ? 'being switched on' : 'required';
}
