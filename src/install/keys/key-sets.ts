import { existsSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { MARATHON_FILE } from '../../protocol/marathon-file.ts';
import { OWN_USER, SHARED_USER } from '../../protocol/member-user.ts';
import { directoriesIn, type Values } from '../../protocol/options/directory-options.ts';
import { isProgramOption } from '../../protocol/options/option-groups.ts';
import { optionSpec } from '../../protocol/options/options.ts';
import { constraintsSchema, hostPatternIn, isHostRule } from '../../runtime/http/marathon.ts';
import { readJson } from '../../runtime/scheduler/config-file.ts';
import { DCOS_FILE, secretOf } from '../setup/dcos.ts';
import { agentFolderOf, marathonAppOf, partOf } from '../setup/marathon.ts';
import { platformOf } from '../setup/platform-name.ts';
import { jsonText, ownFileKeysOf, type Setup, SetupError } from '../setup/setup.ts';
import { settingsOf } from '../start/changes.ts';
import { readGenerated } from '../start/generated-file.ts';
import { writeStep } from '../start/steps.ts';
import { ownUserOf } from './users.ts';

/** Lists the keys of each Kubernetes, the oldest first. The build writes it, because only the build knows those packages. */
const KEY_SETS_FILE = 'key-sets.json';

const keySetSchema = z.object({
  /** The ID of the Marathon app that reads the keys. */
  app: z.string(),
  /** The name of the service that they belong to. A task of another one refuses them. */
  service: z.string(),
  /** Their folder on this machine. */
  from: z.string(),
  /** Their folder on the agents, or `null` if the app reads the secret store. */
  onAgents: z.string().nullable(),
  user: z.string(),
  /** Matches the agents that may run the app. An empty one matches all. */
  hostPattern: z.string(),
  /** Each name is relative to both folders. */
  files: z
    .array(z.object({ file: z.string(), secret: z.string(), isProgram: z.boolean().optional() }))
    .readonly(),
  /** The file that tells clusters apart. An agent that has another one gets nothing. */
  identity: z.string().optional(),
  /** The directories on the agents that the app writes to. */
  places: z.array(z.string()).readonly().optional(),
});
export type KeySet = Readonly<z.infer<typeof keySetSchema>>;
export type AgentKeys = KeySet & { readonly onAgents: string };

export const isForAgents = (set: KeySet): set is AgentKeys => set.onAgents !== null;

/** The new content of the file that defines the scheduler's app. */
interface Edit {
  readonly file: string;
  readonly values: Values;
}

/** The scheduler's keys, and what the directory says of its user and its agents. */
export interface SchedulerKeys {
  readonly set: KeySet;
  /** Set while the directory runs the scheduler as the shared user. It is the edit that ends this. */
  readonly withOwnUser: Edit | null;
  readonly withHostPattern: (pattern: string) => Edit;
}

export async function readSchedulerKeys(setup: Setup): Promise<SchedulerKeys> {
  const { directory, options, files } = setup;
  const isDcos = platformOf(directory) === 'dcos';
  const file = path.join(directory, isDcos ? DCOS_FILE : MARATHON_FILE);
  const stored = await readGenerated(file);
  const definition = isDcos ? packageOf(setup, stored) : appOf(setup, stored);
  const { app, user, withUser, withPattern, ...placement } = definition;

  const isShared = user === SHARED_USER && placement.onAgents !== null;
  const programs = ownFileKeysOf(setup)
    .filter((key) => isProgramOption(optionSpec(key).name))
    .map((key) => files[key]);
  const set: KeySet = {
    ...placement,
    app: path.posix.join('/', app),
    service: path.posix.join('/', options.frameworkName),
    from: directory,
    user: isShared ? ownUserOf(options.frameworkName) : user,
    files: [...new Set(Object.values(files))].map((name) => ({
      file: name,
      secret: secretOf(setup, name),
      isProgram: programs.includes(name),
    })),
    identity: files['orderKeyFile'],
    places: directoriesIn(options),
  };
  return {
    set,
    withOwnUser: isShared ? { file, values: withUser(set.user) } : null,
    withHostPattern: (pattern) => ({ file, values: withPattern(pattern) }),
  };
}

interface Definition extends Pick<KeySet, 'app' | 'user' | 'onAgents' | 'hostPattern'> {
  withUser(user: string): Values;
  withPattern(pattern: string): Values;
}

function packageOf({ options }: Setup, stored: Values): Definition {
  const scheduler = partOf(stored, 'scheduler');
  const settings = settingsOf(scheduler);
  return {
    app: options.frameworkName,
    user: settings['user'] || (options.user === OWN_USER ? null : options.user) || SHARED_USER,
    onAgents: settings['secrets_directory'] || null,
    hostPattern: settings['hostname_pattern'] ?? '',
    withUser: (user) => ({ ...stored, scheduler: { ...scheduler, user } }),
    withPattern: (pattern) => ({ ...stored, scheduler: { ...scheduler, hostname_pattern: pattern } }),
  };
}

function appOf(setup: Setup, stored: Values): Definition {
  const app = marathonAppOf(setup, stored);
  const constraints = constraintsSchema.catch([]).parse(app['constraints']);
  const others = constraints.filter((constraint) => !isHostRule(constraint));
  return {
    app: String(app['id']),
    user: String(app['user'] ?? 'root'),
    onAgents: agentFolderOf(setup),
    hostPattern: hostPatternIn(constraints),
    withUser: (user) => ({ ...stored, user }),
    withPattern: (pattern) => ({ ...stored, constraints: [...others, ['hostname', 'LIKE', pattern]] }),
  };
}

/** Folders are saved relative to the directory, so that a copy of it works on another machine. */
export async function saveKeySets(directory: string, sets: readonly KeySet[]): Promise<void> {
  const saved = sets.map((set) => ({ ...set, from: path.relative(directory, set.from) }));
  await writeStep(path.join(directory, KEY_SETS_FILE), jsonText(saved)).run();
}

export async function readKeySets(directory: string): Promise<readonly KeySet[]> {
  const file = path.join(directory, KEY_SETS_FILE);
  if (!existsSync(file)) return [];

  const { data } = z.array(keySetSchema).safeParse(await readJson(file));
  if (data === undefined) {
    throw new SetupError('directory-incomplete', `${file} is damaged`, {
      hint: 'To write it again, build the packages of Kubernetes.',
    });
  }
  return data.map((set) => ({ ...set, from: path.resolve(directory, set.from) }));
}
