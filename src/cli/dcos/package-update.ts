import { type Command, Option } from 'commander';
import { describeError } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { describeService, updateService } from '../../runtime/http/cosmos.ts';
import { readPackageOptions } from '../../runtime/machine/package-options.ts';
import { confirm } from '../common/confirm.ts';
import { selectedService } from '../common/dcos-mode.ts';
import { prettyJson, printLine } from '../common/output.ts';

/* The parts of `dcos etcd update` that go to the DC/OS package manager. They mirror those of other DC/OS services. */

export interface PackageUpdateFlags {
  readonly options?: string;
  readonly packageVersion?: string;
  readonly replace?: true;
  readonly check?: boolean;
  readonly json?: true;
}

export function addPackageUpdate(update: Command, start: Command): void {
  // These flags are for the running scheduler, which a package update replaces.
  const ofScheduler = ['force', 'wait'];
  for (const option of [
    new Option(
      '--options <file>',
      'Restart the scheduler with the package options in this JSON file, or in stdin',
    ),
    new Option('--package-version <version>').hideHelp(),
    new Option('--replace', 'Drop the stored options instead of merging --options into them'),
    new Option('--no-check', 'Send the options even if the scheduler seems unable to start with them'),
  ]) {
    start.addOption(option.conflicts(ofScheduler));
  }
  update
    .command('package-versions')
    .description('Show the package’s version, and the versions that DC/OS can update it to')
    .action(async () => {
      const { package: installed, upgradesTo, downgradesTo } = await describeService(await selectedService());
      printLine(`Current package version: ${installed.version}`);
      printLine(`Upgrades: ${upgradesTo.join(', ') || 'none'}`);
      printLine(`Downgrades: ${downgradesTo.join(', ') || 'none'}`);
    });
}

export function isPackageUpdate({ options, packageVersion, replace }: PackageUpdateFlags): boolean {
  return (options ?? packageVersion ?? replace) !== undefined;
}

export async function updatePackage(flags: PackageUpdateFlags, start: Command): Promise<void> {
  const { options: file, packageVersion, replace = false } = flags;
  // Cosmos would fill in the new package's defaults, which name the keys of the directory that it was built for.
  if (packageVersion !== undefined)
    start.error(
      'error: to change the package’s version, run that release’s etcd-mesos start. See docs/upgrade.md.',
    );
  if (replace && file === undefined)
    start.error('error: --replace needs --options, or it would reset every option');
  const options =
    file === undefined
      ? undefined
      : await readPackageOptions(file).catch((error: unknown) =>
          start.error(`error: --options ${file} cannot be used: ${describeError(error)}`),
        );
  const [service, update] = [await selectedService(), { options, replace }];
  if (flags.check !== false) {
    const { checkUpdate } = await import('../../runtime/dcos/update-check.ts');
    const { warnings, loss } = await checkUpdate(service, update);
    for (const warning of [warnings, loss ?? []].flat())
      process.stderr.write(`warning: ${printable(warning)}\n`);
    // A script cannot answer, and its update may be what repairs the archive.
    if (loss !== null && process.stdin.isTTY && !(await confirm('Restart the scheduler now?', {}))) return;
  }
  const response = await updateService(service, update);
  if (flags.json === true) process.stdout.write(`${prettyJson(response)}\n`);
  else
    printLine(
      sentences`Update started. Once the scheduler has restarted, follow it with ${command('update status')}.`,
    );
}
