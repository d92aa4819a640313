import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import path from 'node:path';
import { lineOf, quote } from '../../base/shell-quote.ts';
import { SERVICE_NAME_FILE } from '../../protocol/delivered-keys.ts';
import { fileChunks, fingerprint } from '../../runtime/machine/file-hash.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { type FoundFile, type FoundUser, NODE_STATE, type Survey } from './host-survey.ts';
import type { KeyFolder, Leftovers, NodeHome } from './leftovers.ts';
import { USER_SHELL, userIdOf } from './users.ts';

/* Decides what may go from each host. Only what is proven to be ours, unused and replaceable does. */

export type Verdict =
  | { readonly kind: 'remove'; readonly text: string; readonly script: readonly string[] }
  /** It is meant to stay. */
  | { readonly kind: 'keep'; readonly text: string }
  /** Keys of an uninstalled service stay until the operator has acted. */
  | { readonly kind: 'withhold'; readonly text: string };

export type RemovalPlan = ReadonlyMap<string, readonly Verdict[]>;

const NAMES_SHOWN_MAX = 12;

/** @param surveys by host */
export async function planRemoval(
  leftovers: Leftovers,
  surveys: ReadonlyMap<string, Survey>,
): Promise<RemovalPlan> {
  const plan = new Map<string, readonly Verdict[]>();
  for (const [host, survey] of surveys) {
    const verdicts: Verdict[] = [];
    const removed: string[] = [];
    for (const folder of leftovers.folders) {
      const judged = await judgeFolder(folder, survey.filesIn(folder.path), surveys);
      verdicts.push(...judged.verdicts);
      removed.push(...judged.removed.map((name) => path.posix.join(folder.path, name)));
    }

    verdicts.push(...(await judgeNodeHomes(leftovers.nodeHomes, survey)));
    verdicts.push(...leftovers.users.flatMap(({ name }) => judgeUser(name, survey.user(name), removed)));

    // Both kinds of node may read one folder.
    plan.set(host, [...new Map(verdicts.map((verdict) => [verdict.text, verdict])).values()]);
  }
  return plan;
}

async function judgeFolder(
  folder: KeyFolder,
  files: readonly FoundFile[],
  surveys: ReadonlyMap<string, Survey>,
): Promise<{ readonly verdicts: readonly Verdict[]; readonly removed: readonly string[] }> {
  if (files.length === 0) return { verdicts: [], removed: [] };

  const obstacle = (await doubtOf(folder, files)) ?? (await taskOf(folder, surveys));
  if (obstacle !== null) return { verdicts: [obstacle], removed: [] };

  const unique: string[] = [];
  for (const file of files.filter(({ name }) => !folder.generated.includes(name)))
    if (!(await hasOriginal(folder, file))) unique.push(file.name);

  // These keep another cluster's delivery from overwriting what stays, and let a repeated command know the folder.
  const marks = [...folder.generated, ...folder.needed, folder.identity];
  const names = files.map(({ name }) => name).filter((name) => !unique.includes(name));
  const keys = names.filter((name) => !marks.includes(name));
  const last = marks.flatMap((mark) => names.filter((name) => name === mark));
  const removed = unique.length === 0 ? [...keys, ...last] : keys;

  const verdicts: Verdict[] = [];
  if (removed.length > 0) {
    const text = `remove from ${folder.path}: ${removed.join(', ')}`;
    verdicts.push({ kind: 'remove', text, script: removalScriptOf(folder.path, removed) });
  }
  if (unique.length > 0) {
    const text =
      `keep in ${folder.path}, because ${folder.from} has no copy: ${listOf(unique)}. ` +
      `Move that away${last.length === 0 ? '' : `, and ${last.join(', ')} can go too`}`;
    verdicts.push({ kind: 'withhold', text });
  }
  return { verdicts, removed };
}

/** Returns `null` if the folder has this directory's keys. */
async function doubtOf(folder: KeyFolder, files: readonly FoundFile[]): Promise<Verdict | null> {
  const identity = files.find(({ name }) => name === folder.identity);
  const service = files.find(({ name }) => name === SERVICE_NAME_FILE);
  const foreign: Verdict = { kind: 'keep', text: `keep ${folder.path}, which is not from ${folder.from}` };
  if (
    service !== undefined &&
    service.digest !== createHash('sha256').update(`${folder.service}\n`).digest('hex')
  )
    return foreign;
  if (identity === undefined)
    return files.some(({ name }) => folder.generated.includes(name)) ? null : foreign;

  const original = await digestOf(path.join(folder.from, identity.name));
  if (original === null)
    return { kind: 'withhold', text: `keep ${folder.path}, because ${folder.from} lacks ${identity.name}` };
  return original === identity.digest ? null : foreign;
}

/** A task on any host shows that the service is still stopping, or that the wrong Marathon was asked. */
async function taskOf(folder: KeyFolder, surveys: ReadonlyMap<string, Survey>): Promise<Verdict | null> {
  for (const [host, survey] of surveys) {
    const app = folder.apps.find(survey.runs);
    if (app !== undefined && (await doubtOf(folder, survey.filesIn(folder.path))) === null)
      return {
        kind: 'withhold',
        text: `keep ${folder.path}, because a task of ${app} still runs on ${host}`,
      };
  }
  return null;
}

/** Through a link or a mount, the directory may show the very file that the host has. */
async function hasOriginal({ from }: KeyFolder, { name, digest, stamp }: FoundFile): Promise<boolean> {
  const file = path.join(from, name);
  if ((await digestOf(file)) !== digest) return false;

  const { ino, mtimeMs } = await stat(file, { bigint: true });
  return stamp !== `${ino}:${mtimeMs / 1000n}`;
}

async function digestOf(file: string): Promise<string | null> {
  const found = await unlessAbsent(stat(file));
  return found?.isFile() === true ? (await fingerprint(fileChunks(file))).sha256 : null;
}

function listOf(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

function removalScriptOf(folder: string, names: readonly string[]): readonly string[] {
  const files = names.map((name) => path.posix.join(folder, name));
  const folders = new Set([...files.map((file) => path.posix.dirname(file)), folder]);
  const deepestFirst = [...folders].toSorted((a, b) => b.length - a.length);
  return [
    `for file in ${lineOf(files)}; do rm -f "$file"; done`,
    `rmdir ${lineOf(deepestFirst)} 2>/dev/null || :`,
  ];
}

/** Each Kubernetes of an agent uses the same directory in its turn. */
async function judgeNodeHomes(homes: readonly NodeHome[], survey: Survey): Promise<readonly Verdict[]> {
  const verdicts: Verdict[] = [];
  for (const { path: home, authority } of homes) {
    const node = survey.nodeIn(home);
    if (node === null || node.authorityDigest !== (await digestOf(authority))) continue;

    verdicts.push(
      node.isRunning
        ? { kind: 'withhold', text: `keep ${home}, because its node still runs` }
        : {
            kind: 'remove',
            text: `remove a dead node’s keys and files from ${home}`,
            script: emptyNodeHome(home),
          },
    );
  }
  return verdicts;
}

/** The list of cgroups stays. Without it, the next node would not clear the firewall of a killed one, but refuse it. */
function emptyNodeHome(home: string): readonly string[] {
  return [
    `(cd -P ${quote(home)}; exec 9>>lock; flock -n 9 || { echo "A node runs in $PWD." >&2; exit 1; }`,
    `  cd -P ${NODE_STATE}; mounts=$(findmnt -lno TARGET)`,
    '  case $mounts in *"$PWD"/*) echo "Something is mounted below $PWD." >&2; exit 1 ;; esac',
    '  find . -xdev -mindepth 1 ! -path ./cgroups ! -path ./ca.crt -delete; rm -f ca.crt)',
  ];
}

/** @param removed the files that will be gone by then */
function judgeUser(name: string, user: FoundUser | null, removed: readonly string[]): readonly Verdict[] {
  if (user === null) return [];

  const reason = reasonToKeep(name, user, removed);
  if (reason !== null) return [{ kind: 'keep', text: `keep the user ${name}, because ${reason}` }];

  // Not every system removes the group with its user, and the next `useradd` would refuse it.
  const script = [
    `user=${quote(name)}; userdel "$user"; ! getent group "$user" >/dev/null || groupdel "$user"`,
  ];
  return [{ kind: 'remove', text: `remove the user ${name}`, script }];
}

/** Whoever gets the ID of a removed user gets its files too. */
function reasonToKeep(name: string, user: FoundUser, removed: readonly string[]): string | null {
  if (user.id !== userIdOf(name) || user.shell !== USER_SHELL) return 'deliver has not created it';
  if (user.places.length > 0) return `it may own backups in ${user.places.join(' and ')}`;
  if (user.hasProcess) return 'it has a process';
  if (user.sharesGroup) return 'others are in its group';

  const file = user.files.find((one) => !removed.includes(one));
  return file === undefined ? null : `it owns ${file}`;
}
