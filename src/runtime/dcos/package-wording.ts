import { listParts, type Part, plainPart } from '../../base/message.ts';
import { findOption } from '../../protocol/options/option-names.ts';
import type { Wording } from '../../protocol/options/option-reader.ts';
import type { OptionKey } from '../../protocol/options/options.ts';

/* Names the options by the keys from which the template of an installed package fills their variables. */

export interface PackageWording extends Wording {
  /** Returns `undefined` if the package cannot set the option. */
  readonly nameOption: (option: OptionKey) => string | undefined;
}

interface Setting {
  readonly variable: string;
  readonly option: OptionKey | undefined;
  readonly key: string | undefined;
}

/** Each has one key for a directory, and another for S3. */
const LOCATIONS: Partial<Record<OptionKey, string>> = {
  archive: 'the archive',
  archiveCopy: 'the second backup location',
};

export function createPackageWording(template: string): PackageWording {
  const settings = readSettings(template);

  const keyOf = (option: OptionKey, variable?: string): string | undefined => {
    const own = settings.filter((setting) => setting.option === option);
    const setting = own.find((one) => one.variable === variable) ?? own[0];
    return setting?.key;
  };
  const nameOption = (option: OptionKey, variable?: string): string | undefined =>
    LOCATIONS[option] ?? keyOf(option, variable);
  const renderPart = (part: Part): string => {
    if (typeof part === 'string' || !('option' in part)) return plainPart(part);

    const found = findOption('flag', part.option.slice('--'.length));
    // A value needs a key, which the words for a location are not.
    const name = found && (part.value === undefined ? nameOption(found.option) : keyOf(found.option));
    return plainPart({ ...part, option: name ?? part.option });
  };

  return {
    nameOption,
    nameVariable(variable) {
      const found = findOption('environment', variable);
      return (found && nameOption(found.option, variable)) ?? variable;
    },
    render: (message) => listParts(message).map(renderPart).join(''),
  };
}

function readSettings(template: string): readonly Setting[] {
  return [...template.matchAll(/^\s*"([A-Z0-9_]+)": "(.*)/gm)].map(([, variable = '', value = '']) => {
    const keys = [...value.matchAll(/\{\{\{(.*?)\}\}\}/g)].map(([, key = '']) => key);
    const option = findOption('environment', variable)?.option;
    // A key comes after its old name. Only the members' image and the locations fall back to other keys.
    const hasFallback = option !== undefined && (option === 'artifactImage' || option in LOCATIONS);
    return { variable, option, key: keys.at(hasFallback ? 0 : -1) };
  });
}
