import { Command } from 'commander';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { COMMANDS } from '../../src/cli/commands.ts';
import { addPackageUpdate } from '../../src/cli/dcos/package-update.ts';
import { OPTION_KEYS, optionSpec } from '../../src/protocol/options/options.ts';
import { parse, readProject } from '../tidy/project-files.ts';

/** Flags in our messages that belong to etcd, etcdctl, kube-apiserver, kubectl, Helm, dcos, systemctl, tar, zstd or Mesos. */
const OTHER_OPTIONS = [
  '--agent_ping_timeout',
  '--all-namespaces',
  '--app-id',
  '--bump-revision',
  '--cacert',
  '--cert',
  '--cert-file',
  '--clear-groups',
  '--completed',
  '--endpoints',
  '--etcd-servers',
  '--executor_registration_timeout',
  '--force-new-cluster',
  '--key',
  '--long',
  '--mark-compacted',
  '--max-request-bytes',
  '--max-txn-ops',
  '--max_agent_ping_timeouts',
  '--no-new-privs',
  '--no-same-owner',
  '--no-same-permissions',
  '--no-switch_user',
  '--now',
  '--output',
  '--reuid',
  '--take-ownership',
  '--trusted-ca-file',
  '--wipe',
];

test('every option mentioned in a message exists', async () => {
  const known = new Set([
    ...OTHER_OPTIONS,
    '--config',
    '--help',
    // Only `dcos etcd tls close` has it.
    '--lock-out',
    '--version',
    ...OPTION_KEYS.map((key) => `--${optionSpec(key).name}`),
  ]);
  for (const { load } of COMMANDS) {
    const command = new Command();
    (await load()).register(command);
    for (const name of optionsOf(command)) known.add(name);
  }
  const ofDcos = new Command();
  addPackageUpdate(ofDcos, ofDcos);
  for (const name of optionsOf(ofDcos)) known.add(name);
  const unknown = readProject()
    .filter(({ path, text }) => path.startsWith('src/') && path.endsWith('.ts') && text.includes(' --'))
    .flatMap((file) =>
      sentencesOf(parse(file)).flatMap((text) =>
        [...text.matchAll(/(?<![\w-])--[a-z][\w-]*/g)]
          .map(([name]) => name)
          .filter((name) => !known.has(name))
          .map((name) => `${file.path}: ${name}`),
      ),
    );
  expect(unknown).toEqual([]);
});

function optionsOf(command: Command): readonly string[] {
  const own = command.options.flatMap(({ long }) => long ?? []);
  return [...own, ...command.commands.flatMap(optionsOf)];
}

/** Returns the string literals that contain a space, which excludes arguments passed to other programs. */
function sentencesOf(node: ts.Node): readonly string[] {
  const isText =
    ts.isStringLiteralLike(node) || ts.isTemplateHead(node) || ts.isTemplateMiddleOrTemplateTail(node);
  // CSS variables look like options.
  const own = isText && node.text.trim().includes(' ') && !node.text.includes('var(--') ? [node.text] : [];
  const below: string[] = [];
  ts.forEachChild(node, (child) => void below.push(...sentencesOf(child)));
  return [...own, ...below];
}
