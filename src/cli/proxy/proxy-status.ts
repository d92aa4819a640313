import { type Command, InvalidArgumentError, Option } from 'commander';
import { statusLine } from '../../assessment/phrase.ts';
import { baseOf, parseHttpAddress } from '../../base/http-address.ts';
import { printableAll } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import {
  adviceForLockout,
  adviceForRevoked,
  type ProxyStatus,
  STATUS_PORT,
} from '../../protocol/api/proxy-status.ts';
import type { Paint } from '../common/colours.ts';
import { alignColumns, printResult } from '../common/output.ts';
import { labelledSection, paragraph, textOf } from '../common/text-layout.ts';
import { type ProxyFlags, roleOptionsOf } from './proxy-flags.ts';

/** A proxy that was first started by release 0.10 or earlier keeps this port. */
const FORMER_STATUS_PORT = 2381;

export function registerStatus(command: Command): void {
  const address = new Option(
    '--proxy <url>',
    `Address of the proxy’s status (default: derived from the proxy’s options, or 127.0.0.1:${STATUS_PORT})`,
  ).argParser((text) => {
    const urls = [STATUS_PORT, FORMER_STATUS_PORT].flatMap((port) => parseHttpAddress(text, port) ?? []);
    if (urls.length > 0) return [...new Set(urls.map(baseOf))];
    throw new InvalidArgumentError(`It must be an address, such as http://127.0.0.1:${STATUS_PORT}.`);
  });
  command
    .description('Show the members, sources and connections of a running proxy')
    .addOption(address)
    .option('--json', 'Print the status as JSON')
    .addHelpText('after', '\nExit code: 0 if the proxy is ready for clients, otherwise 1.')
    .action(async ({ proxy, json }: { readonly proxy?: readonly string[]; readonly json?: true }) => {
      const { findProxyStatus, statusUrlsOf } = await import('../../runtime/proxy/read-proxy-status.ts');
      const options = roleOptionsOf(command.optsWithGlobals<ProxyFlags>(), process.env);
      const status = await findProxyStatus(proxy ?? statusUrlsOf(options), options);
      printResult({ json }, status, (paint) => renderProxyStatus(status, paint));
      process.exitCode = status.ready ? 0 : 1;
    });
}

function renderProxyStatus(untrusted: ProxyStatus, paint: Paint): string {
  const status = printableAll(untrusted);
  const { ready, listen, members, sources, connections, warnings } = status;
  const usable = `${members.filter((member) => member.usable).length} of ${countOf(members.length, 'member')} usable`;
  const state = ready ? paint('ready', 'green') : paint('not ready', 'red');
  const waiting = connections.waiting === 0 ? '' : `, ${connections.waiting} waiting`;
  const rows = members.map((member) => [
    member.slot ?? '-',
    member.client,
    member.near ? `${member.state}, near` : member.state,
    String(member.connections),
  ]);
  const problems = members.flatMap(({ slot, client, problem }) =>
    problem === null ? [] : [statusLine(slot ?? client, problem)],
  );
  const sourceLines = sources.map(({ name, state: result, message }) =>
    statusLine(name, message === null ? result : `${result}: ${message}`),
  );
  const origin = describeOrigin(status);
  const revoked = status.tls?.problem?.revoked ?? null;
  return textOf([
    `${state}: ${members.length === 0 ? 'no member is known yet' : usable}, ${countOf(connections.open, 'connection')}${waiting}`,
    ...paragraph(`listening on ${listen.join(', ')}`),
    ...(origin === '' ? [] : paragraph(origin)),
    ...(status.tls === undefined ? [] : paragraph(describeTls(status.tls))),
    ...(rows.length === 0
      ? []
      : ['', ...alignColumns([['MEMBER', 'ADDRESS', 'STATE', 'CONNECTIONS'], ...rows])]),
    ...labelledSection('problems', problems, paint),
    ...labelledSection('sources', sourceLines, paint),
    ...labelledSection(
      'warnings',
      warnings.map((warning) => statusLine(null, warning)),
      paint,
    ),
    ...(status.lockedOut === undefined ? [] : ['', ...adviceForLockout(status.lockedOut)]),
    ...(revoked === null
      ? []
      : ['', `The proxies of ${revoked} were revoked.`, ...adviceForRevoked(revoked)]),
  ]);
}

function describeTls({ allowsPlain, certificate }: NonNullable<ProxyStatus['tls']>): string {
  const held =
    certificate &&
    `certificate for ${certificate.name} until ${new Date(certificate.notAfterMs).toISOString()}`;
  return `${held ?? 'no certificate'}, ${allowsPlain ? 'plain connections allowed' : 'TLS only'}`;
}

function describeOrigin({ view, following }: ProxyStatus): string {
  const parts = [
    view && `framework ${view.framework}`,
    following?.epoch && `epoch ${following.epoch}`,
    following?.clusterId && `cluster ID ${following.clusterId}`,
  ];
  const origin = view?.from === 'saved' ? 'saved view' : `view from ${view?.from}`;
  return [...parts, view && origin].filter(Boolean).join(', ');
}
