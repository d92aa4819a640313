import { withTls } from '../base/http-address.ts';
import { readMessage, sentences } from '../base/message.ts';
import type { TlsView } from '../protocol/api/tls-view.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import { noticesOf } from './assess.ts';
import { asDetail, highlight, type StatusLine, statusLine } from './phrase.ts';

/** The state of TLS in one line, and a further line for each notice. An older scheduler reports no state. */
export function tlsLines(tls: TlsView | undefined): readonly StatusLine[] {
  if (tls === undefined) return [];
  const notices = noticesOf(tls).map((notice) =>
    statusLine('tls', highlight(notice.code, 'warning'), sentences`: ${readMessage(notice)}`),
  );
  // An open cluster has a notice. One that is being formed or adopted may yet turn out to be closed.
  const isPlain = tls.wanted === 'off' && !tls.servesTls && !tls.isChanging;
  return isPlain ? notices : [stateLine(tls), ...notices];
}

/** The scheduler's address for requests with a token. Its port also serves HTTPS once the cluster has a CA. */
export function urlForTokens({ scheduler, tls }: PublishedView): string {
  const hasAuthority = tls !== undefined && tls.authorities.length > 0;
  return hasAuthority && URL.canParse(scheduler.url) ? withTls(scheduler.url) : scheduler.url;
}

function stateLine({ wanted, isChanging, servesPlain, authorities }: TlsView): StatusLine {
  if (wanted === 'off') return statusLine('tls', 'being switched off');
  if (isChanging && authorities.length > 1) return statusLine('tls', 'the CA is being replaced');
  return servesPlain ? statusLine('tls', 'being switched on') : asDetail(statusLine('tls', 'required'));
}
