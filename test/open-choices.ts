import { spawnSync } from 'node:child_process';
import { userInfo } from 'node:os';
import { variableOf } from '../src/protocol/options/options.ts';

/* A new cluster or archive needs each unsafe choice typed (rule D1). Tests of other things type them with this. */

type Environment = Readonly<Record<string, string | undefined>>;

const ALLOW_DEFECTS = 'allow-defective-etcd';
const FOR_FOLLOWER = { 'archive-key-file': 'none' };
const FOR_SCHEDULER = {
  ...FOR_FOLLOWER,
  tls: 'off',
  archive: 'none',
  [ALLOW_DEFECTS]: 'true',
  // Only root can give members their own ID, and that ID cannot enter a test's private folder.
  user: userInfo().username,
};

/** Adds the unsafe choice for each of these options that the scheduler does not get otherwise. */
export function withOpenChoices(args: readonly string[], environment: Environment = {}): readonly string[] {
  return withMissing(FOR_SCHEDULER, args, environment);
}

/** The same for `backup follow`. */
export function withPlainArchive(args: readonly string[], environment: Environment = {}): readonly string[] {
  return withMissing(FOR_FOLLOWER, args, environment);
}

/** Flags would override a file, so whoever names one makes the choices there. */
function withMissing(
  choices: Readonly<Record<string, string>>,
  args: readonly string[],
  environment: Environment,
): readonly string[] {
  const isSet = (name: string): boolean =>
    environment[variableOf(name)] !== undefined || args.some((word) => word.split('=')[0] === `--${name}`);
  if (isSet('config')) return args;

  const missing = Object.entries(choices).filter(([name]) => !isSet(name));
  return [...missing.map(([name, value]) => `--${name}=${value}`), ...args];
}

const asking = new Map<string, boolean>();

/** A release that does not ask for the choices would take `none` for a path. */
export function asksForChoices(program: string): boolean {
  const asks =
    asking.get(program) ??
    spawnSync(process.execPath, [program, 'scheduler', '--help']).stdout.includes(ALLOW_DEFECTS);
  asking.set(program, asks);
  return asks;
}
