import { createHash } from 'node:crypto';
import { html, raw } from 'hono/html';
import type { Html } from './page-parts.ts';
import { STYLE } from './page-style.ts';

const REFRESH_SECONDS = 3;
const REFRESH_TIMEOUT_MS = 10_000;

/*
 * The DC/OS Admin Router serves /service/etcd without redirecting to /service/etcd/. Relative links need that slash,
 * and only the browser knows whether it is missing.
 *
 * The script fetches the page instead of reloading it, because a reload during a scheduler restart would end on an
 * error page that never refreshes. Only changed nodes are replaced, so that the focus, a text selection and opened
 * details survive. A browser stops the timers of a sleeping machine, so the age is checked apart from the fetches.
 *
 * Copying uses `execCommand`, because the clipboard API exists only on HTTPS.
 */
const SCRIPT = `
const address = new URL(location.href);
if (!address.pathname.endsWith('/')) {
  address.pathname += '/';
  history.replaceState(null, '', address);
}
document.documentElement.className = address.pathname.startsWith('/service/') ? 'scripted on-dcos' : 'scripted';
const intervalMs = ${REFRESH_SECONDS * 1000};
const [main, outdated] = ['cluster-status', 'outdated'].map((id) => document.getElementById(id));
let freshAtMs = Date.now();
function patch(old, fresh) {
  if (old.isEqualNode(fresh) || old.nodeName === 'BUTTON' && fresh.nodeName === 'BUTTON') return old;
  const isSame = old.id ? old.id === fresh.id : old.cloneNode().isEqualNode(fresh.cloneNode());
  if (!isSame) {
    old.replaceWith(fresh);
    return fresh;
  }
  const ids = new Set([...fresh.children].map(({ id }) => id));
  for (const child of [...old.children]) if (child.id && !ids.has(child.id)) child.remove();
  let place = old.firstChild;
  const drop = () => {
    const gone = place;
    place = place.nextSibling;
    gone.remove();
  };
  for (const child of [...fresh.childNodes]) {
    const match = child.id ? [...old.children].find(({ id }) => id === child.id) : place?.id ? null : place;
    while (match && match !== place && !place.id) drop();
    if (match && match !== place) old.insertBefore(match, place);
    place = (match ? patch(match, child) : old.insertBefore(child, place)).nextSibling;
  }
  while (place) drop();
  return old;
}
function markOutdated() {
  const since = document.getElementById('as-of')?.textContent;
  const text = 'This page is out of date' + (since ? ': it shows ' + since : '') + '. No scheduler answers. Retrying.';
  if (outdated.textContent !== text) outdated.textContent = text;
  outdated.hidden = false;
  document.title = 'Status out of date';
}
async function refresh() {
  try {
    const signal = AbortSignal.timeout(${REFRESH_TIMEOUT_MS});
    const response = await fetch(address.origin + address.pathname, { headers: { accept: 'text/html' }, signal });
    if (!response.ok && document.getElementById('as-of')) throw new Error('keep the last status');
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    patch(main, page.getElementById('cluster-status').cloneNode(true));
    document.title = page.title;
    outdated.hidden = true;
    freshAtMs = Date.now();
  } catch {
    markOutdated();
  }
  setTimeout(refresh, intervalMs);
}
setTimeout(refresh, intervalMs);
setInterval(() => {
  if (!document.hidden && Date.now() - freshAtMs > ${REFRESH_TIMEOUT_MS}) markOutdated();
}, 1000);
main.addEventListener('click', ({ target }) => {
  if (target.nodeName !== 'BUTTON') return;
  getSelection().selectAllChildren([...target.parentNode.querySelectorAll('code')].find((code) => code.offsetParent));
  target.textContent = document.execCommand('copy') ? 'Copied' : 'Selected';
  setTimeout(() => { target.textContent = 'Copy'; }, 2000);
});
`;

const hashOf = (source: string): string => `'sha256-${createHash('sha256').update(source).digest('base64')}'`;

export const PAGE_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    `style-src ${hashOf(STYLE)}`,
    `script-src ${hashOf(SCRIPT)}`,
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'self'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
};

/** Wraps the content in a self-contained document that refreshes itself. Serve it with {@link PAGE_HEADERS}. */
export function framePage(title: string, content: Html): Html {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<noscript><meta http-equiv="refresh" content="${REFRESH_SECONDS}"></noscript>
<title>${title}</title>
<style>${raw(STYLE)}</style>
</head>
<body>
<p id="outdated" role="alert" hidden></p>
<main id="cluster-status">${content}</main>
<script type="module">${raw(SCRIPT)}</script>
</body>
</html>
`;
}
