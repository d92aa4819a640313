import { startSlowLink } from '../test/archive/slow-link.ts';

/* node link-run.ts URL ROUND_TRIP_MS: prints the URL of a slow link to a server, and serves until it is killed. */
const [url = '', roundTripMs = ''] = process.argv.slice(2);
process.stdout.write((await startSlowLink(url, Number(roundTripMs))).url);
