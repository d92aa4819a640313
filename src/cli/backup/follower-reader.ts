import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Reader } from '../../assessment/advice.ts';
import { type CommandPart, commandWords } from '../../base/message.ts';
import { quote } from '../../base/shell-quote.ts';
import { localUrlOf } from '../../install/setup/command-defaults.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import type { StoredFollowOptions } from '../../protocol/options/follower-rules.ts';
import { pathKind } from '../../protocol/options/option-kinds.ts';
import { PLACE_OPTIONS } from '../../protocol/stores/place-options.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { readStoredFollowOptions } from '../../runtime/follower/follower-config.ts';
import { type Circumstances, missingOptions } from '../common/advised-options.ts';
import { ownProgram } from '../common/own-command.ts';

/**
 * Completes the commands that a follower advises. They are for another terminal, so they depend on no working directory.
 * @param directory the one that `--config` names
 * @returns the reader of a follower whose API has this port
 */
export async function prepareReader(
  options: FollowOptions,
  directory: string | undefined,
): Promise<(port: number) => Reader> {
  const known = await findCircumstances(options, directory);
  const program = ownProgram(quote);

  return (port) => {
    const circumstances = { ...known, scheduler: localUrlOf({ ...options, port, tls: 'off' }) };
    const commandLine = (part: CommandPart): string =>
      `${program} ${commandWords(part)}${missingOptions(part.command, circumstances)}`;
    return { configuration: { kind: 'follower' }, commandLine };
  };
}

/** A command gets `--config` only if no flag or variable has led this follower elsewhere than its file says. */
async function findCircumstances(
  options: FollowOptions,
  directory: string | undefined,
): Promise<Circumstances> {
  const used = describeAccess(options);
  const stored = directory === undefined ? null : await readStoredFollowOptions(directory).catch(() => null);

  const isAsStored = stored !== null && isDeepStrictEqual(describeAccess(stored), used);
  if (directory !== undefined && isAsStored) return { directory: path.resolve(directory) };
  return { location: used.location, tokenFile: used.tokenFile };
}

function describeAccess(options: FollowOptions | StoredFollowOptions) {
  const { archive, listen, port, apiTokenFile } = options;
  const location = archive === null ? {} : withAbsolutePaths(placeOf(archive, options));
  return {
    location,
    listen,
    port,
    tokenFile: apiTokenFile === null ? undefined : path.resolve(apiTokenFile),
  };
}

function withAbsolutePaths(location: ArchiveLocation): ArchiveLocation {
  const paths = PLACE_OPTIONS.flatMap(({ key, kind }) => {
    const value = location[key];
    return kind === pathKind && typeof value === 'string' ? [[key, path.resolve(value)]] : [];
  });
  return { ...location, ...Object.fromEntries(paths) };
}
