import { createHash } from 'node:crypto';
import { html, raw } from 'hono/html';

/** Markup from the `html` template tag, which escapes every string that is inserted into it. */
export type Html = ReturnType<typeof html>;

const REFRESH_SECONDS = 3;
const REFRESH_TIMEOUT_MS = 10_000;

const STYLE = `
:root { color-scheme: light dark; --page: #fff; --text: #1c2128; --dim: #59636e; --rule: #d8dee4;
  --link: #0b5cc4; --good: #17702f; --warning: #8a5a00; --bad: #c01c28 }
@media (prefers-color-scheme: dark) {
  :root { --page: #14171c; --text: #e4e8ee; --dim: #9aa4b0; --rule: #333a44;
    --link: #74b0ff; --good: #5ccb78; --warning: #e5b545; --bad: #ff8580 }
}
body { max-width: 64rem; margin: 0 auto; padding: 1rem; background: var(--page); color: var(--text);
  font: 0.95rem/1.5 system-ui, sans-serif; overflow-wrap: anywhere }
h1 { font-size: 1.5rem; line-height: 1.3 }
h2 { margin: 1.75rem 0 0.5rem; font-size: 1.05rem }
h2::first-letter { text-transform: uppercase }
p, dl, dd { margin: 0 }
a { color: var(--link) }
code { user-select: all }
table { width: 100%; border-collapse: collapse }
tr { border-bottom: 1px solid var(--rule) }
th, td { padding: 0.4rem 0.75rem 0.4rem 0; text-align: left }
td:not([data-label="AGENT"]), th { white-space: nowrap }
th, dt, footer, td::before { color: var(--dim) }
th, footer, td::before { font-size: 0.8rem }
dl { display: grid; grid-template-columns: 11rem 1fr; gap: 0.3rem 1rem }
dd { grid-column: 2 }
nav { display: flex; flex-wrap: wrap; gap: 0.5rem 1.25rem }
footer { margin-top: 2rem }
.good { color: var(--good) }
.warning { color: var(--warning) }
.bad { color: var(--bad) }
#outdated { position: sticky; top: 0; z-index: 1; padding: 0.75rem; background: var(--bad); color: var(--page) }
#outdated:not([hidden]) + main { filter: grayscale(1) }
@media (max-width: 58rem) {
  thead { display: none }
  tr { display: flex; flex-wrap: wrap; padding: 0.4rem 0 }
  td { padding: 0.1rem 1rem 0.1rem 0 }
  td::before { content: attr(data-label) " " }
  td:first-child, td:last-child { order: -1; padding: 0; width: 50%; font-weight: 600 }
  td:last-child { text-align: right }
  td:first-child::before, td:last-child::before { content: none }
}
@media (max-width: 36rem) {
  dl { display: block }
  dd { margin-bottom: 0.5rem }
}
`;

/*
 * The DC/OS Admin Router serves /service/etcd without redirecting to /service/etcd/. Relative links need that slash,
 * and only the browser knows whether it is missing.
 *
 * The script fetches the page instead of reloading it, because a reload during a scheduler restart would end on an
 * error page that never refreshes. Only changed sections are replaced, so that the focus and any text selection survive
 * in the other sections.
 */
const SCRIPT = `
const address = new URL(location.href);
if (!address.pathname.endsWith('/')) {
  address.pathname += '/';
  history.replaceState(null, '', address);
}
const intervalMs = ${REFRESH_SECONDS * 1000};
const outdated = document.getElementById('outdated');
async function refresh() {
  try {
    const signal = AbortSignal.timeout(${REFRESH_TIMEOUT_MS});
    const response = await fetch(address.origin + address.pathname, { headers: { accept: 'text/html' }, signal });
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const fresh = [...page.getElementById('cluster-status').children];
    const main = document.getElementById('cluster-status');
    if (fresh.length !== main.children.length) main.replaceChildren(...fresh);
    else fresh.forEach((part, at) => {
      if (!part.isEqualNode(main.children[at])) main.children[at].replaceWith(part);
    });
    document.title = page.title;
    outdated.hidden = true;
  } catch {
    document.title = 'Status out of date';
    outdated.hidden = false;
  }
  setTimeout(refresh, intervalMs);
}
setTimeout(refresh, intervalMs);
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
<p id="outdated" role="alert" hidden>This status is out of date, because the scheduler cannot be reached. Retrying.</p>
<main id="cluster-status">${content}</main>
<script type="module">${raw(SCRIPT)}</script>
</body>
</html>
`;
}
