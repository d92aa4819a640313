import { requestOrExit } from './request.ts';

/* Prints the tools that scripts/check has to install for its arguments. */

const request = requestOrExit(process.argv.slice(2));
const suites = request.kind === 'help' ? [] : request.suites;
process.stdout.write(`${[...new Set(suites.flatMap(({ tools = [] }) => tools))].join(' ')}\n`);
