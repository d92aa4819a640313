import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { isValues, type Values } from '../../protocol/options/directory-options.ts';
import { merge } from '../../runtime/dcos/package-template.ts';
import type { DcosCluster } from '../../runtime/http/admin-router.ts';
import { ask } from '../../runtime/http/marathon.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { DCOS_FILE, readPackageFile } from '../setup/dcos.ts';
import { partOf } from '../setup/marathon.ts';
import { jsonText, SetupError } from '../setup/setup.ts';
import { definitionOf } from './marathon-fields.ts';
import type { Step } from './platform.ts';

/* What `start` does with the package `etcd`, whose defaults are those of the directory that it was built for. */

export interface PackageRelease {
  readonly version: string;
  /** The content of config.json. */
  readonly schema: Values;
}

const PUBLISH_FIRST =
  'The attached cluster needs this release’s package: see “Build and publish” in docs/dcos.md. ';

/** This program's package, without a site's defaults. */
export async function readOwnRelease(): Promise<PackageRelease> {
  return {
    version: JSON.parse(await readPackageFile('package.json')).version,
    schema: JSON.parse(await readPackageFile('config.json')),
  };
}

/** Builds between two releases share a version, so the options' names count too. */
export function isSameRelease(one: PackageRelease, other: PackageRelease): boolean {
  const keysOf = ({ schema }: PackageRelease): string => [...propertiesOf(schema).keys()].toSorted().join();
  return one.version === other.version && keysOf(one) === keysOf(other);
}

/** Returns this release's package as the cluster's repository has it. Rejects if it has none. */
export async function readPublished(own: PackageRelease): Promise<PackageRelease> {
  const { version } = own;
  const published = { version, schema: await askFor([...describe(version), '--config']) };
  if (isSameRelease(published, own)) return published;

  throw new SetupError(
    'check-failed',
    `the published package ${version} is of another build than this program`,
    {
      hint: `${PUBLISH_FIRST}Then repeat your command.`,
    },
  );
}

interface Property {
  readonly default: unknown;
  readonly isRequired: boolean;
}

function propertiesOf(schema: Values): ReadonlyMap<string, Property> {
  const sections = partOf(schema, 'properties');
  const found = new Map<string, Property>();
  for (const sectionName of Object.keys(sections)) {
    const section = partOf(sections, sectionName);
    const properties = partOf(section, 'properties');
    for (const name of Object.keys(properties)) {
      const isRequired = [section['required']].flat().includes(name);
      found.set(`${sectionName}.${name}`, { default: partOf(properties, name)['default'], isRequired });
    }
  }
  return found;
}

/** Returns the options that undo a site's defaults. These may be another directory's, or no longer this one's. */
export function undoingSiteDefaults(site: PackageRelease, own: PackageRelease): Values {
  const plain = propertiesOf(own.schema);

  let options: Values = {};
  for (const [key, property] of propertiesOf(site.schema)) {
    const usual = plain.get(key);
    if (property.default === usual?.default && property.isRequired === usual?.isRequired) continue;

    const [section = '', name = ''] = key.split('.');
    options = merge(options, { [section]: { [name]: usual?.default ?? '' } });
  }
  return options;
}

export function optionsStep(command: readonly string[], values: Values, flags: readonly string[]): Step {
  const send = (option: string): Promise<string> => runDcos([...command, option, ...flags]);
  return { text: lineOf(command), run: async () => void (await withOptionsFile(values, send)) };
}

/** The Cosmos of open source DC/OS changes no service's version, but it renders the app of any. */
export function upgradeStep(appId: string, version: string, values: Values): Step {
  const render = [...describe(version), '--app', '--render'];
  const upgrade = async (): Promise<void> => {
    const app = await withOptionsFile(values, (option) => askFor([...render, option]));
    await replaceAppStep(appId, app).run();
  };
  return { text: `${lineOf(render)} | ${lineOf(updateApp(appId))}`, run: upgrade };
}

const wholeAppSchema = z.object({ app: z.custom<Values>(isValues) });

/**
 * Returns the step that puts the present app back, with its package and its options. `dcos marathon app show` would
 * drop the fields that it does not know, and add a variable without a name for a secret that is a file.
 */
export async function inspectWayBack(cluster: DcosCluster, appId: string): Promise<Step> {
  const { app } = await ask(cluster, appId, '', wholeAppSchema);
  return replaceAppStep(appId, definitionOf(app));
}

const describe = (version: string): readonly string[] => [
  'dcos',
  'package',
  'describe',
  'etcd',
  `--package-version=${version}`,
];
const updateApp = (appId: string): readonly string[] => [
  'dcos',
  'marathon',
  'app',
  'update',
  '--force',
  appId,
];

function replaceAppStep(appId: string, app: Values): Step {
  const command = updateApp(appId);
  return { text: lineOf(command), run: async () => void (await runDcos(command, jsonText(app))) };
}

/** The options go in a file of their own, so that `dcos.json` never has one that is meant for one start. */
async function withOptionsFile<T>(values: Values, use: (option: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-start-'));
  try {
    const file = path.join(folder, DCOS_FILE);
    await writeFile(file, jsonText(values));
    return await use(`--options=${file}`);
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function askFor(command: readonly string[]): Promise<Values> {
  const printed = await runDcos(command);
  const answer = jsonOf(printed);
  if (isValues(answer)) return answer;

  throw new SetupError('step-failed', `${nameOf(command)} prints "${responseExcerpt(printed)}"`, {
    hint: 'Check that dcos is attached to the cluster, and repeat your command.',
  });
}

/** The package's notes are not shown, because they are about the bare install. */
async function runDcos(command: readonly string[], input = ''): Promise<string> {
  const { stdout, failure } = await attempt(command, { input });
  if (failure === null) return stdout;

  throw new SetupError(
    'step-failed',
    `${nameOf(command)} failed: ${/^Error: .*/ms.exec(failure)?.[0] ?? failure}`,
    {
      hint: `${adviceFor(failure)}Correct the cause, and repeat your command.`,
    },
  );
}

/** The options file is gone by the time that somebody reads this. */
function nameOf(command: readonly string[]): string {
  const at = command.findIndex((word) => word.startsWith('--options='));
  return lineOf(at < 0 ? command : command.slice(0, at));
}

/** The CLI drops the details of what Cosmos and Marathon refuse. */
function adviceFor(failure: string): string {
  if (/Package \[.*not found|Version \[.*not found/.test(failure)) return PUBLISH_FIRST;
  if (failure.includes('Options JSON failed validation'))
    return 'The cluster’s package has other options than this release’s. To list them, run dcos package describe etcd --config. ';
  if (failure.includes('Object is not valid'))
    return 'Marathon has refused the app. Open source DC/OS refuses any secret: there, use init --run-with dcos. ';
  return '';
}
