import type { IncomingMessage, RequestListener } from 'node:http';
import { excerpt } from '../base/printable-text.ts';

/** Responds with 400 to a request whose address is malformed, so that `listener` can rely on a valid URL. */
export function rejectingMalformed(listener: RequestListener): RequestListener {
  return (request, response) => {
    const error = whyMalformed(request);
    if (error === null) return listener(request, response);
    const hint = 'Correct the request. Nothing was changed.';
    response
      .writeHead(400, { 'content-type': 'application/json' })
      .end(`${JSON.stringify({ error, hint })}\n`);
  };
}

function whyMalformed({ url: target = '', headersDistinct }: IncomingMessage): string | null {
  // HTTP/1.0 needs no Host header. Node.js rejects HTTP/1.1 without one.
  const [host = 'localhost', ...others] = headersDistinct['host'] ?? [];
  if (others.length > 0) return 'the request has more than one Host header';
  if (/[\s/\\?#@]/.test(host) || host === '' || !URL.canParse(`http://${host}`))
    return `the Host header ${excerpt(host)} is not a host with an optional port`;
  const url = URL.parse(target.startsWith('/') ? `http://${host}${target}` : target);
  if (url === null || !/^https?:$/.test(url.protocol) || url.username + url.password !== '')
    return 'the request’s target is neither a path nor an HTTP URL without credentials';
  try {
    decodeURIComponent(target);
    return null;
  } catch {
    return `${excerpt(target)} is not percent-encoded UTF-8`;
  }
}
