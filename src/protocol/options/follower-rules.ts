import { command, sentences } from '../../base/message.ts';
import { capabilitiesAt } from '../stores/store-kinds.ts';
import { placeRules } from './archive-rules.ts';
import { type Declined, withDeclined } from './declined.ts';
import { FOLLOWER_TABLE, type FollowOptions } from './follower-options.ts';
import { anchorPaths, type OptionFile, withoutNulls } from './option-file.ts';
import { collectValues, type OptionInputs, readOptionTable } from './option-reader.ts';
import { contradiction, type OptionProblem } from './option-reading.ts';
import { apiKeyRule } from './option-rules.ts';
import { type ResolvedOptions, throwIfAny } from './option-sources.ts';
import { isRequired } from './option-spec.ts';
import { listRows } from './option-table.ts';
import { UNCHOSEN_ARCHIVE_KEY } from './unchosen.ts';

/* What a follower demands of its options, and the defaults that depend on others. */

/** What the file alone says. The follower may get the rest from its flags or its environment. */
export interface StoredFollowOptions extends Omit<FollowOptions, 'endpoints' | 'archive'> {
  readonly endpoints: FollowOptions['endpoints'] | null;
  readonly archive: string | null;
}

export type ResolvedFollowOptions = ResolvedOptions<FollowOptions>;

/** A write is then archived within a second. No loss bound depends on it, and large batches save CPU. */
const DIRECTORY_SEGMENT_MS = 800;
const BILLED_SEGMENT_MS = 1_000;

/** Throws an `OptionsError` with every invalid option. */
export function resolveFollowOptions(inputs: OptionInputs, defaultStateDir: string): ResolvedFollowOptions {
  const { entries, allEntries, findings } = readOptionTable(FOLLOWER_TABLE, {
    ...inputs,
    file: inputs.file && anchorPaths(FOLLOWER_TABLE, inputs.file),
  });
  const isSet = (key: string): boolean => allEntries.some(({ option }) => option === key);
  const missing = listRows(FOLLOWER_TABLE)
    .filter(([key, spec]) => isRequired(spec) && !isSet(key))
    .map(([, { name }]) => describeMissing(`--${name}`));
  if (!isSet('archive') && !isSet('archiveKeyFile')) missing.push(UNCHOSEN_ARCHIVE_KEY);
  throwIfAny([...findings.problems, ...findings.misspelt, ...missing]);

  const values = withDeclined(collectValues(FOLLOWER_TABLE, entries));
  if (values.declined.includes('archive'))
    throwIfAny([
      contradiction('--archive', 'a follower cannot do without --archive', 'Name a directory or a bucket.'),
    ]);

  const given = values as unknown as FollowOptions;
  const broken = [...placeRules(given), apiKeyRule(given)].filter(([isBroken]) => isBroken);
  throwIfAny(broken.map(([, ...texts]) => contradiction(...texts)));

  const options = withFollowerDefaults(values, defaultStateDir) as FollowOptions;
  return { options, warnings: findings.warnings.map(String), doubts: findings.doubts };
}

/** Throws an `OptionsError` for a bad value, but for no missing one or `null`, so that a saved directory restores. */
export function resolveStoredFollowOptions(file: OptionFile, defaultStateDir: string): StoredFollowOptions {
  const { entries, findings } = readOptionTable(FOLLOWER_TABLE, {
    argv: [],
    environment: {},
    file: anchorPaths(FOLLOWER_TABLE, withoutNulls(file)),
  });
  throwIfAny(findings.problems);

  return withFollowerDefaults(withDeclined(collectValues(FOLLOWER_TABLE, entries)), defaultStateDir);
}

function describeMissing(flag: string): OptionProblem {
  const hint = sentences`See ${command('backup follow --help')}.`;
  return { code: 'missing', where: flag, message: `${flag} is required`, hint };
}

function withFollowerDefaults(values: Declined, defaultStateDir: string): StoredFollowOptions {
  const given = values as unknown as StoredFollowOptions;
  const isBilled = given.archive !== null && capabilitiesAt(given.archive).isBilled;
  return {
    ...given,
    archiveSegmentIntervalMs:
      given.archiveSegmentIntervalMs ?? (isBilled ? BILLED_SEGMENT_MS : DIRECTORY_SEGMENT_MS),
    stateDir: given.stateDir ?? defaultStateDir,
  };
}
