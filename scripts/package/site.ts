import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline/promises';
import * as z from 'zod';
import { jsonOf } from '../../src/base/body.ts';
import { lineOf } from '../../src/base/shell-quote.ts';
import { attachedCluster, findAgents } from '../../src/install/keys/agents.ts';
import { readSchedulerKeys } from '../../src/install/keys/key-sets.ts';
import { awaitsAgents, chooseSchedulerAgents } from '../../src/install/keys/scheduler-agents.ts';
import { DEFAULT_DATA_SIZE, type Facts } from '../../src/install/setup/choices.ts';
import { assertFitsPackage, DCOS_FILE, packageOptionsOf } from '../../src/install/setup/dcos.ts';
import { assertUnused, createDirectory } from '../../src/install/setup/new-directory.ts';
import { assertComplete, gapsOf, readSetup, type Setup } from '../../src/install/setup/setup.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import { readGenerated } from '../../src/install/start/generated-file.ts';
import { wantedBy } from '../../src/install/start/observe.ts';
import { isBucket } from '../../src/protocol/options/directory-options.ts';
import { givenOptions } from '../../src/protocol/options/option-sources.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { KEY_LABEL } from '../../src/runtime/http/marathon.ts';
import { checkOptions } from './check-options.ts';
import { type Dcos, hasSecretStore } from './run-dcos.ts';

/* The configuration directory for which the packages are built. */

export interface Site {
  readonly setup: Setup;
  /** The options of the package `etcd`, as `start` would pass them. */
  readonly options: JsonObject;
  readonly usesStore: boolean;
}

export interface SiteRequest {
  readonly directory: string;
  /** The backup location of a new directory. */
  readonly archive: string | undefined;
  /** The option `user` of a new directory. */
  readonly user?: string | undefined;
  readonly client: Facts['client'];
}

/** Creates the directory if there is none. Rejects if the attached cluster has a service that does not belong to it. */
export async function openSite(request: SiteRequest, dcos: Dcos | null): Promise<Site> {
  const { directory, archive, user } = request;
  const isNew = !existsSync(directory) || readdirSync(directory).length === 0;
  if (isNew) await createSite(request, dcos);

  const site = await readSite(directory);
  if (archive !== undefined && archiveOf(archive) !== site.setup.options.archive)
    throw new Error(
      `${directory} has another backup location. Leave out --archive, or edit its options.json.`,
    );
  if (user !== undefined && user !== site.setup.options.user)
    throw new Error(`${directory} has another user. Leave out --user, or edit its options.json.`);
  if (dcos !== null) assertFitsCluster(site, dcos);

  // Without --publish, nothing has shown that the attached cluster is the one that has the service.
  if (site.usesStore || (dcos === null && !(await awaitsAgents(directory)))) return site;
  await chooseAgents(site.setup);
  return await readSite(directory);
}

/** The package must name the scheduler's agents. If they cannot be listed, the delivery says why. */
async function chooseAgents(setup: Setup): Promise<void> {
  const cluster = await attachedCluster().catch(() => null);
  const agents = await findAgents(cluster).catch(() => []);
  if (agents.length > 0) await chooseSchedulerAgents(setup, agents, cluster);
}

async function readSite(directory: string): Promise<Site> {
  const file = path.join(directory, DCOS_FILE);
  if (!existsSync(file))
    throw new Error(`${directory} is not a configuration directory for DC/OS. Name another with --config.`);

  const setup = await readSetup(directory);
  assertComplete(setup);

  const { fingerprint } = await wantedBy(setup);
  // The defaults are for a first install, and its keys never belong to the shared user.
  const stored = (await readSchedulerKeys(setup)).withOwnUser?.values ?? (await readGenerated(file));
  const values = merge(await packageOptionsOf(setup, stored), {
    scheduler: { order_key_fingerprint: fingerprint ?? undefined },
  });
  const options: JsonObject = JSON.parse(JSON.stringify(values));
  checkOptions(options);
  return { setup, options, usesStore: !settingsOf(options)['scheduler.secrets_directory'] };
}

async function createSite(
  { directory, archive, user, client }: SiteRequest,
  dcos: Dcos | null,
): Promise<void> {
  if (dcos !== null && installedApp(dcos, 'etcd') !== undefined) {
    const adopt = ['etcd-mesos', 'init', '--adopt', 'etcd', '--run-with', 'dcos', '--config', directory];
    throw new Error(
      `The service etcd is installed, but ${directory} is not its configuration directory. New keys would not fit it.\n` +
        'Name its directory with --config. If it has none, first run:\n' +
        `  ${lineOf([...adopt, '--archive', archive ?? 'LOCATION'])}`,
    );
  }

  await assertUnused(directory);
  const typed = givenOptions({
    argv: user === undefined ? [] : [`--user=${user}`],
    environment: {},
    file: null,
  });
  const given = { ...typed, archive: archiveOf(archive ?? (await askForArchive(directory))) };
  const runWith = dcos !== null && hasSecretStore(dcos) ? 'dcos-secret-store' : 'dcos';
  const facts: Facts = { runWith, client, dataSize: DEFAULT_DATA_SIZE };
  const setup = await createDirectory(directory, { ...facts, given }, assertFitsPackage);

  const notes = [
    `Wrote ${directory}. Keep a copy outside this site: without it, the backups cannot be read.`,
    ...gapsOf(setup),
  ];
  process.stderr.write(`${notes.join('\n')}\n`);
}

async function askForArchive(directory: string): Promise<string> {
  const what = 'a directory that all agents have mounted, or s3://bucket/prefix';
  if (!process.stdin.isTTY)
    throw new Error(`To create ${directory}, add --archive with the location for backups: ${what}.`);

  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal
    .question(`The location for backups (${what}): `)
    .finally(() => terminal.close());
  return answer.trim();
}

function archiveOf(text: string): string {
  const { archive } = givenOptions({ argv: [`--archive=${text}`], environment: {}, file: null });
  // A relative path would be one of this machine.
  if (archive == null || !(isBucket(archive) || path.isAbsolute(archive)))
    throw new Error('the backup location must be an absolute path on the agents, or s3://bucket/prefix');
  return archive;
}

function assertFitsCluster({ setup, options, usesStore }: Site, dcos: Dcos): void {
  if (usesStore && !hasSecretStore(dcos))
    throw new Error(
      'the cluster has no secret store; make the directory with etcd-mesos init --run-with dcos',
    );

  const { frameworkName } = setup.options;
  const installed = installedApp(dcos, frameworkName)?.labels[KEY_LABEL];
  if (installed === undefined || installed === settingsOf(options)['scheduler.order_key_fingerprint']) return;
  throw new Error(
    `The installed service ${frameworkName} has another order key than ${setup.directory}. Name its directory with --config.`,
  );
}

const appsSchema = z.array(
  z.object({ id: z.string(), labels: z.record(z.string(), z.string()).default({}) }),
);

/** Throws if Marathon's list cannot be read, because that would look like a cluster without the app (rule E7). */
export function installedApp(dcos: Dcos, name: string): z.infer<typeof appsSchema>[number] | undefined {
  const { data: apps } = appsSchema.safeParse(jsonOf(dcos.run('marathon', 'app', 'list', '--json')));
  if (apps === undefined) throw new Error('dcos marathon app list --json does not print a list of apps');
  return apps.find(({ id }) => id === path.posix.join('/', name));
}
