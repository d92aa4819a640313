import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { describeError, hintOf } from '../src/base/errors.ts';
import { readSmallFile } from '../src/runtime/machine/text-file.ts';
import { parseAddresses } from './package/addresses.ts';
import { checkOptions, secretStoreNotes } from './package/check-options.ts';
import { chooseKubernetes } from './package/kubernetes-choice.ts';
import { assertUnpublished, checkInputs } from './package/kubernetes-inputs.ts';
import { kubernetesOptionsOf, prepareKubernetes } from './package/kubernetes-options.ts';
import { nextSteps, publish } from './package/next-steps.ts';
import { parseOptionsFile } from './package/options-file.ts';
import { writePackage } from './package/output.ts';
import { openDcos } from './package/run-dcos.ts';
import { openSite } from './package/site.ts';

const USAGE = `Usage: npm run package -- --assets URL [--image NAME] [--output DIR] [--config DIR]
                          [--archive LOCATION] [--user NAME] [--kubernetes DIR] [--kubernetes-name NAME] [--secrets DIR]
                          [--publish]
       npm run package -- --check FILE

Builds the DC/OS packages, with the options of a configuration directory as their defaults.
See docs/dcos.md and docs/kubernetes.md.

  --assets URL      the address at which you will publish the output directory
  --image NAME      the container image; default: <host and path of the URL>/etcd-mesos:<version>
  --output DIR      the output directory; default: .cache/package
  --config DIR      the configuration directory, which is created if it does not exist; default: ~/etcd
  --user NAME       the user of a new directory's tasks, which a cluster with a secret store needs
  --archive LOCATION  where a new directory's cluster stores its backups: a directory that all agents have
                    mounted, or s3://bucket/prefix; in a terminal, it is asked for
  --kubernetes DIR  prepare Kubernetes too, from the programs in this directory; once it has been prepared,
                    the default is the programs in --output
  --kubernetes-name NAME  prepare a further Kubernetes on the same etcd, with keys of its own
  --secrets DIR     the keys of Kubernetes, which are created if it does not exist;
                    default: those of the last build, or else kubernetes in --config
  --publish         also push the image, add the repository to the attached DC/OS cluster, and deliver the keys:
                    over SSH to its agents or to those in the variable AGENTS, or into its secret store;
                    the output directory must be served at --assets
  --check FILE      build nothing, but check an options file for dcos package install`;

try {
  process.stdout.write(await run());
} catch (error) {
  const lines = [error instanceof Error ? error.message : describeError(error), String(hintOf(error, ''))];
  process.stderr.write(`${lines.join('\n').trimEnd()}\n`);
  process.exitCode = 1;
}

async function run(): Promise<string> {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      assets: text,
      image: text,
      output: text,
      config: text,
      archive: text,
      user: text,
      kubernetes: text,
      'kubernetes-name': text,
      secrets: text,
      publish: { type: 'boolean' },
      check: text,
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) return `${USAGE}\n`;
  // Without the `--`, npm keeps the flags for itself and passes only their values.
  if (positionals.length > 0)
    throw new Error(
      `a value has no option before it; is the -- after "npm run package" missing?\n\n${USAGE}`,
    );
  if (values.check !== undefined) {
    if (Object.keys(values).length > 1)
      throw new Error(`--check cannot be combined with other options\n\n${USAGE}`);
    const bytes = await readSmallFile(userPath(values.check));
    const options = parseOptionsFile(bytes, values.check);
    const warnings = checkOptions(options).map((warning) => `warning: ${warning}`);
    return [...warnings, ...secretStoreNotes(options), `${values.check} is valid\n`].join('\n');
  }
  if (values.assets === undefined) throw new Error(`--assets is missing\n\n${USAGE}`);
  for (const option of ['output', 'config', 'kubernetes', 'secrets'] as const) {
    if (values[option] === '') throw new Error(`--${option} is empty; it must be a directory`);
  }
  const addresses = parseAddresses(values.assets, values.image);
  const directory = userPath(values.output ?? path.join(import.meta.dirname, '../.cache/package'));
  const config = userPath(values.config ?? path.join(homedir(), 'etcd'));
  assertUnpublished(config, directory, '--config');

  const named = { name: values['kubernetes-name'], secrets: values.secrets && userPath(values.secrets) };
  const choice = await chooseKubernetes(config, named);
  // A package without Kubernetes' programs would take the first node from the app that is rendered from it.
  const hasKubernetes =
    (values.kubernetes ?? named.name ?? named.secrets) !== undefined || existsSync(choice.secrets);
  const programs = userPath(values.kubernetes ?? path.join(directory, 'kubernetes'));
  const inputs = hasKubernetes ? await checkInputs(programs, choice.secrets, directory) : null;

  const dcos = values.publish === true ? openDcos(process.env) : null;
  const client = inputs === null ? 'other' : 'kubernetes';
  const site = await openSite(
    { directory: config, archive: values.archive, user: values.user, client },
    dcos,
  );
  const kubernetes = inputs && { ...inputs, options: await prepareKubernetes(choice, site, dcos) };

  const first = await chooseKubernetes(config);
  await writePackage(directory, addresses, kubernetes, {
    etcd: site.options,
    ...kubernetesOptionsOf(first, site),
  });
  const built = { ...addresses, site, kubernetes, isFurtherKubernetes: choice.secrets !== first.secrets };
  return dcos === null ? nextSteps(directory, built) : await publish(built, dcos, process.env);
}

/** npm runs scripts in the project's root, and passes the user's working directory in INIT_CWD. */
function userPath(given: string): string {
  return path.resolve(process.env['INIT_CWD'] ?? '.', given);
}
