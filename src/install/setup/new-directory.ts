import { randomBytes } from 'node:crypto';
import { constants, mkdir, mkdtemp, readdir, realpath, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { syncDirectory, writeSynced } from '../../member/durable-file.ts';
import { MARATHON_FILE } from '../../protocol/marathon-file.ts';
import { OWN_USER } from '../../protocol/member-user.ts';
import { isDeclined } from '../../protocol/options/declined.ts';
import {
  ADMIN_TOKEN_FILE,
  anchoredAt,
  isLocalPath,
  OPTIONS_FILE,
  PROXY_FILE,
  PROXY_FOLDER,
  valuesOf,
} from '../../protocol/options/directory-options.ts';
import { contradiction } from '../../protocol/options/option-reading.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import {
  type GivenOptions,
  OPTION_KEYS,
  type OptionKey,
  optionSpec,
} from '../../protocol/options/options.ts';
import { UNCHOSEN_USER } from '../../protocol/options/unchosen.ts';
import { createOrderKey } from '../../protocol/signature.ts';
import { merge } from '../../runtime/dcos/package-template.ts';
import { fileChunks } from '../../runtime/machine/file-hash.ts';
import { makeDirectory } from '../../runtime/machine/make-directory.ts';
import { readSecretText } from '../../runtime/machine/secret-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { listenUrlOf } from '../../runtime/proxy/client-listeners.ts';
import type { Adoption } from '../adopt/adoption.ts';
import { FIRST_CHOICE } from '../keys/scheduler-agents.ts';
import { ownUserOf } from '../keys/users.ts';
import { ADOPTION_FILE } from './adoption-note.ts';
import { type Facts, withChoices } from './choices.ts';
import { findClosedFolder } from './closed-folder.ts';
import { DCOS_FILE, packageOptionsOf } from './dcos.ts';
import { agentFolderOf, marathonAppOf } from './marathon.ts';
import { type ProxyAccess, proxyAddressesOf } from './proxy-access.ts';
import { assertHoldsNoData, jsonText, readSetup, type Setup, SetupError } from './setup.ts';
import { proxyUnitOf, schedulerUnitOf, serviceOf, unitOf } from './systemd.ts';

type Files = Readonly<Record<string, string>>;

interface Request extends Facts, ProxyAccess {
  readonly given: Partial<GivenOptions>;
  readonly adoption?: Adoption | undefined;
}

const SNAPSHOT_FILE = 'initial-snapshot';

/** A copy would not be renewed with the original, or is too large. */
const NOT_COPIED: readonly OptionKey[] = ['apiCertificateFile', 'apiKeyFile', 'artifactFile'];
/** Each later start would repeat these, and the token would show in an app. */
const NOT_KEPT: readonly OptionKey[] = [
  'bootstrap',
  'rehearseInto',
  'takeOverEpoch',
  'restoreWithNewCa',
  'uninstall',
  'apiToken',
];

export async function assertUnused(directory: string): Promise<void> {
  const names = await readdir(directory).catch((error: unknown) =>
    hasCode(error, 'ENOENT') ? [] : Promise.reject(error),
  );
  // The directory is replaced as a whole, which a shell that is in it would not notice.
  if (names.length === 0 && directory !== process.cwd()) return;
  throw new SetupError('directory-exists', `${directory} is in use, and init overwrites nothing`, {
    hint: sentences`Name a new directory. If this one is a cluster’s, edit its ${OPTIONS_FILE} and run: ${command('start --config', directory)}`,
  });
}

/**
 * Writes a draft beside the directory, and renames it once `check` has resolved. So the directory is complete or absent
 * after a crash, and the rename fails if anything has appeared in it.
 */
export async function createDirectory(
  directory: string,
  request: Request,
  check: (draft: Setup) => Promise<void>,
): Promise<Setup> {
  const chosen = request.adoption?.given ?? withChoices(request.given, request);
  assertSuitable(chosen, request);
  assertHoldsNoData(directory, chosen);
  const [parent, prefix] = [path.dirname(directory), `.${path.basename(directory)}.unfinished-`];
  await makeDirectory(parent);
  const draft = await mkdtemp(path.join(parent, prefix));
  const write = async (files: Files): Promise<void> => {
    for (const [name, text] of Object.entries(files)) await writeSynced(path.join(draft, name), 'wx', text);
  };
  try {
    await mkdir(path.join(draft, PROXY_FOLDER), { mode: 0o700 });
    const snapshot = request.runWith === 'systemd' ? await privateSnapshotIn(chosen) : null;
    if (snapshot !== null) await writeSynced(path.join(draft, SNAPSHOT_FILE), 'wx', fileChunks(snapshot));
    await write(
      await secretsAndOptions(
        chosen,
        request,
        snapshot === null ? {} : { 'initial-snapshot': SNAPSHOT_FILE },
      ),
    );
    const setup = await readSetup(draft);
    await write({ ...(await schedulerFiles(setup, request)), ...(await proxyFiles(setup, request)) });
    if (['marathon', 'dcos'].includes(request.runWith) && !request.adoption) await write(FIRST_CHOICE);
    await check(setup);
    for (const folder of [PROXY_FOLDER, '.']) await syncDirectory(path.join(draft, folder));
    await rename(draft, directory);
    await syncDirectory(parent);
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
  // Only now, because no other draft can become the directory any more.
  for (const name of await readdir(parent))
    if (name.startsWith(prefix)) await rm(path.join(parent, name), { recursive: true, force: true });
  return await readSetup(directory);
}

function assertSuitable(chosen: Partial<GivenOptions>, { runWith, adoption }: Request): void {
  const needed: readonly OptionKey[] = [
    'archive',
    ...(runWith === 'systemd' ? [] : ['zkState' as const]),
    ...(runWith === 'marathon' && adoption === undefined ? ['artifactImage' as const] : []),
  ];
  const lacksAccount = runWith === 'dcos-secret-store' && (chosen.user ?? OWN_USER) === OWN_USER;
  const problem = (key: OptionKey, verb: string, hint: string) => {
    const flag = `--${optionSpec(key).name}`;
    return contradiction(flag, `init ${verb} ${flag}`, hint);
  };
  const [first, ...others] = [
    ...needed.filter((key) => chosen[key] == null).map((key) => problem(key, 'needs', optionSpec(key).about)),
    ...NOT_KEPT.filter((key) => key in chosen).map((key) =>
      problem(key, 'does not keep', 'Remove this option.'),
    ),
    ...(lacksAccount && adoption === undefined ? [UNCHOSEN_USER] : []),
  ];
  if (first !== undefined) throw new OptionsError([first, ...others]);
}

/** Returns the snapshot if the scheduler's user could not read it where it is, as after `etcdctl snapshot save`. */
async function privateSnapshotIn({ initialSnapshot }: Partial<GivenOptions>): Promise<string | null> {
  if (!isLocalPath('initialSnapshot', initialSnapshot)) return null;
  const file = await unlessAbsent(realpath(initialSnapshot));
  if (file === null) return null;

  const found = await stat(file);
  if (!found.isFile()) return null;
  if ((found.mode & constants.S_IROTH) === 0) return file;

  for (const name of [file, path.resolve(initialSnapshot)]) {
    if ((await findClosedFolder(name)) !== null) return file;
  }
  return null;
}

/** @param copied the options whose file is in the directory already */
async function secretsAndOptions(
  chosen: Partial<GivenOptions>,
  { client, adoption }: Request,
  copied: Files,
): Promise<Files> {
  const secret = (): string => randomBytes(32).toString('hex');
  const [admin, proxy] = [secret(), secret()];
  const made: Partial<Record<OptionKey, readonly [name: string, text: string | undefined]>> = {
    orderKeyFile: ['order-key.pem', adoption?.orderKeyPem ?? createOrderKey().pem],
    archiveKeyFile: ['archive.key', adoption?.hasArchive === true ? undefined : `${secret()}\n`],
    apiRolesFile: ['roles', ''],
    ...(chosen.zkState != null && { zkAuthFile: ['zk.auth', `etcd-mesos:${secret()}\n`] }),
  };
  const files: Record<string, string> = {
    [ADMIN_TOKEN_FILE]: `${admin}\n`,
    [`${PROXY_FOLDER}/proxy.token`]: `${proxy}\n`,
    ...(adoption && { [ADOPTION_FILE]: jsonText(adoption.note) }),
  };
  const values = { ...anchoredAt(process.cwd(), valuesOf(chosen)), ...copied };
  for (const key of OPTION_KEYS.filter(
    (one) => optionSpec(one).name.endsWith('-file') && !NOT_COPIED.includes(one),
  )) {
    const [{ name: option }, given] = [optionSpec(key), chosen[key]];
    if (isDeclined(key, given)) continue;

    const [name = option.replace(/-file$/, ''), fresh] = made[key] ?? [];
    const isInline = typeof given === 'string' && optionSpec(key).kind.isSecret?.(given) === true;
    const text =
      typeof given !== 'string' ? fresh : isInline ? given : await readSecretText(`--${option}`, given);
    if (text === undefined) continue;
    files[name] = text;
    values[option] = name;
  }
  const proxyName = client === 'kubernetes' ? client : 'client';
  files['roles'] = `${admin} admin destroy\n${proxy} ${proxyName} proxy\n${files['roles']}`;
  return { ...files, [OPTIONS_FILE]: jsonText(values) };
}

async function schedulerFiles(setup: Setup, { runWith, adoption }: Request): Promise<Files> {
  const service = serviceOf('scheduler', setup.options.frameworkName);
  if (runWith === 'systemd') return { [`${service}.service`]: unitOf(await schedulerUnitOf(setup.options)) };
  if (runWith === 'marathon')
    return { [MARATHON_FILE]: jsonText(marathonAppOf(setup, adoption?.definition)) };
  const onAgents = { secrets_directory: agentFolderOf(setup), user: ownUserOf(setup.options.frameworkName) };
  // The scheduler keeps the user that was typed, also if the members get another one.
  const inStore = { user: setup.options.user ?? undefined };
  const scheduler = { standby: true, ...(runWith === 'dcos' ? onAgents : inStore) };
  return {
    [DCOS_FILE]: jsonText(await packageOptionsOf(setup, merge({ scheduler }, adoption?.definition ?? {}))),
  };
}

/** The files that a proxy shares with the scheduler. */
const FOR_PROXIES = ['masterCaFile', 'moveFromCaFile', 'moveFromCertificateFile', 'moveFromKeyFile'] as const;

async function proxyFiles({ options, files }: Setup, access: ProxyAccess): Promise<Files> {
  const { frameworkName, masterUrls, moveFrom } = options;
  const service = serviceOf('proxy', frameworkName);
  const shared = FOR_PROXIES.filter((key) => key in files);
  const copies: Record<string, string> = {};
  for (const key of shared)
    copies[`${PROXY_FOLDER}/${files[key]}`] = await readSecretText(
      `--${optionSpec(key).name}`,
      options[key] ?? '',
    );
  const values = {
    ...valuesOf({
      frameworkName,
      masterUrls,
      moveFrom,
      ...Object.fromEntries(shared.map((key) => [key, files[key]])),
    }),
    'proxy-token-file': 'proxy.token',
    'data-dir': `/var/lib/${service}`,
    'listen-client-urls': proxyAddressesOf(frameworkName, access).map(listenUrlOf).join(),
    'socket-group': access.socketGroup,
  };
  return {
    [`${PROXY_FOLDER}/${PROXY_FILE}`]: jsonText(values),
    [`${PROXY_FOLDER}/${service}.service`]: unitOf(proxyUnitOf(frameworkName, access)),
    ...copies,
  };
}
