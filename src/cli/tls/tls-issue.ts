import { type Command, InvalidArgumentError } from 'commander';
import { DAY_MS, DURATION_MS_MAX } from '../../base/duration.ts';
import { withTls } from '../../base/http-address.ts';
import { quote } from '../../base/shell-quote.ts';
import { caAnswerSchema, certificateAnswerSchema, createKeyPair, TLS_PATHS } from '../../protocol/api/tls.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { durationKind } from '../../protocol/options/option-kinds.ts';
import { CLIENT_LIFETIME_MS, clientNameProblem } from '../../protocol/tls/issued.ts';
import {
  type ClientFiles,
  clientPathsOf,
  prepareClientFiles,
  writeClientFiles,
} from '../../runtime/tls/client-files.ts';
import { parsePath, parserOf } from '../common/option-values.ts';
import { prettyJson, printLine } from '../common/output.ts';
import { addConnectionOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';

interface IssueFlags extends QueryFlags {
  readonly out: string;
  readonly lifetime?: number;
  readonly allowRoot?: true;
  readonly overwrite?: true;
  readonly user: boolean;
}

export function registerIssue(command: Command): void {
  command
    .description('Write a client certificate, its key and ca.pem')
    .argument('<name>', 'The certificate’s name, which etcd takes as the user', parseName)
    .option('--out <directory>', 'Where to write NAME.crt, NAME.key and ca.pem', parsePath, '.')
    .option(
      '--lifetime <duration>',
      `How long the certificate is valid (default: ${CLIENT_LIFETIME_MS / DAY_MS}d)`,
      parserOf(durationKind(1000, DURATION_MS_MAX)),
    )
    .option('--allow-root', 'Allow the name root, which has every right in etcd')
    .option('--no-user', 'For a client of etcd’s JSON API, which must log in with a password')
    .option('--overwrite', 'Replace existing files')
    .option('--json', 'Print the paths and the certificate’s data as JSON');
  addConnectionOptions(command)
    .addHelpText(
      'after',
      `
The key is made on this machine and is not sent. The certificate is not renewed:
issue another before it expires. A proxy gets and renews its own.`,
    )
    .action(issue);
}

async function issue(name: string, flags: IssueFlags): Promise<void> {
  const client = await connect(flags);
  const overwrites = flags.overwrite === true;
  const files = clientPathsOf(flags.out, name);
  await prepareClientFiles(files, (await client.read(TLS_PATHS.ca, caAnswerSchema)).ca, overwrites);
  const endpoints = endpointsOf(await client.view());
  const { key, publicKey } = createKeyPair();
  const body = {
    name,
    publicKey,
    lifetimeMs: flags.lifetime,
    allowRoot: flags.allowRoot,
    ...(!flags.user && { user: false }),
  };
  const answer = certificateAnswerSchema.parse(JSON.parse(await client.post(TLS_PATHS.issue, body)));
  await writeClientFiles(files, { ...answer, key }, overwrites);
  const { serial, authority, notAfterMs } = answer;
  if (flags.json === true) {
    process.stdout.write(`${prettyJson({ name, serial, authority, notAfterMs, files, endpoints })}\n`);
    return;
  }
  printLine(`issued a certificate for ${name}, valid until ${new Date(notAfterMs).toISOString()}`);
  for (const line of usageOf(files, endpoints)) printLine(line);
}

/** During a switch the published URLs may still be plain, but the same ports serve TLS. */
function endpointsOf({ endpoints }: PublishedView): readonly string[] {
  return endpoints.client.map(withTls);
}

function usageOf({ ca, certificate, key }: ClientFiles, urls: readonly string[]): readonly string[] {
  const endpoints = urls.join(',');
  const indented = (prefix: string, values: Readonly<Record<string, string>>): readonly string[] =>
    Object.entries(values)
      .filter(([, value]) => value !== '')
      .map(([name, value]) => `  ${prefix}${name}=${quote(value)}`);

  return [
    ...(urls.length === 0
      ? ['The cluster has no endpoints at the moment, so these settings lack them.']
      : []),
    '',
    'For etcdctl:',
    ...indented('export ETCDCTL_', { ENDPOINTS: endpoints, CACERT: ca, CERT: certificate, KEY: key }),
    '',
    'For a kube-apiserver without a proxy:',
    ...indented('--etcd-', { servers: endpoints, cafile: ca, certfile: certificate, keyfile: key }),
  ];
}

function parseName(name: string): string {
  const problem = clientNameProblem(name);
  if (problem === null) return name;
  throw new InvalidArgumentError(`It is not allowed: ${problem}.`);
}
