import { OWN_PLACES } from '../../install/setup/command-defaults.ts';
import { type OptionInputs, readOptionTable } from '../../protocol/options/option-reader.ts';
import { SCHEDULER_TABLE } from '../../protocol/options/option-table.ts';
import { type GivenOptions, optionSpec } from '../../protocol/options/options.ts';
import { PLACE_OPTIONS, prefixed } from '../../protocol/stores/place-options.ts';

/**
 * Describes the variables that would give a key or credentials to a location that the environment does not name. `init`
 * copies such files, so a shell that is set up for one cluster would hand its secrets to the next (rule D4).
 */
export function secretsOfOtherLocations(
  given: Partial<GivenOptions>,
  inputs: OptionInputs,
): readonly string[] {
  const chosen = readOptionTable(SCHEDULER_TABLE, inputs).entries;
  const variables = readOptionTable(SCHEDULER_TABLE, { ...inputs, argv: [] }).entries;

  const otherPlaces = OWN_PLACES.filter((place) => given[place] !== variables.get(place)?.value);
  const secrets = PLACE_OPTIONS.filter(({ holds }) => holds !== undefined);
  const keys = otherPlaces.flatMap((place) => secrets.map(({ key }) => prefixed(place, key)));

  return keys.flatMap((key) => {
    const entry = chosen.get(key);
    return entry?.source === 'environment'
      ? [`--${optionSpec(key).name} ${entry.text} from ${entry.where}`]
      : [];
  });
}
