import { requestOrExit } from './request.ts';

/* Prints the tools that scripts/check has to install for its arguments. */

const request = await requestOrExit(process.argv.slice(2));
const runsNothing = request.kind === 'help' || (request.kind === 'check' && request.list);
const suites = runsNothing ? [] : request.suites;
process.stdout.write(`${[...new Set(suites.flatMap(({ tools = [] }) => tools))].join(' ')}\n`);
