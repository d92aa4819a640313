import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parseAddresses } from '../../scripts/package/addresses.ts';
import { nextSteps, publish, refuseSecondSecrets } from '../../scripts/package/next-steps.ts';
import { parseOptionsFile } from '../../scripts/package/options-file.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

test('--check reads a file with Windows line endings', () => {
  expect(parseOptionsFile(Buffer.from('{\r\n"a": "é"\r\n}\r\n'), 'a.json')).toEqual({ a: 'é' });
});

test.for([
  ['\uFEFF{}', 'utf8', 'Save it as UTF-8 without a byte order mark'],
  ['\uFEFF{}', 'utf16le', 'Save it as UTF-8 without a byte order mark'],
  ['{"a": "é"}', 'latin1', 'invalid UTF-8 byte'],
  ['{"node": {},}', 'utf8', 'comments or trailing commas'],
  ['{"node": {"count": 5}, "node": {}}', 'utf8', 'the key "node" twice'],
  ['{"api_token": hunter2}', 'utf8', /line 1 column 15 has an unexpected h$/],
] as const)('--check rejects %j in %s', ([text, encoding, message]) => {
  expect(() => parseOptionsFile(Buffer.from(text, encoding), 'a.json')).toThrow(message);
});

test.for([
  ['https://files.example/etcd?signature=hunter2', '"https://files.example/etcd?…"'],
  ['https://me:hunter/2@files.example', '"https://…@files.example"'],
  ['me:hunter2@files.example', '"…@files.example"'],
  ['https://files.example/repo.json', 'without repo.json'],
] as const)('--assets %s is rejected with %s', ([assets, message]) => {
  expect(() => parseAddresses(assets)).toThrow(message);
});

test('the next steps upload the whole directory, and do not build an image that has a digest', () => {
  const image = `registry.example/a@sha256:${'a'.repeat(64)}`;
  const steps = nextSteps('/my files', { url: 'https://files.example', image });
  expect(steps).toContain("aws s3 cp --recursive '/my files' ");
  expect(steps).toContain("aws s3 cp '/my files/repo.json' ");
  expect(steps).not.toContain('docker ');
});

test('the next steps and the manual push one manifest in Docker’s format, as Mesos needs', () => {
  const steps = nextSteps('/files', {
    url: 'https://files.example',
    image: 'registry.example/etcd-mesos:0.5.0',
  });
  const manual = readFileSync(new URL('../../docs/image.md', import.meta.url), 'utf8');
  for (const text of [steps, manual]) {
    expect(text.replaceAll(/ *\\\n */g, ' ')).toContain(
      '--platform linux/amd64 --provenance=false --sbom=false ' +
        '--output type=image,name=registry.example/etcd-mesos:0.5.0,oci-mediatypes=false,push=true .',
    );
  }
});

/** Stands in for docker and the DC/OS CLI. It writes each change into the file `changes`. */
const TOOL = `#!/bin/sh
cd "$(dirname "$0")"
case "$1 $2 $3" in
'--version  ') echo "dcos.variant=$VARIANT" ;;
'package repo list') sed -n 's/^package repo add --index=0 \\(.*\\) /\\1: /p' changes ;;
'security secrets get') grep -q " $4$" changes ;;
*) [ "$1" != "$FAILS" ] && echo "$*" >>changes ;;
esac
`;

test('--publish continues after a failure, replaces no secret, and needs no secret store', (context) => {
  const directory = temporaryDirectory(context);
  for (const name of ['docker', 'dcos']) writeFileSync(join(directory, name), TOOL, { mode: 0o755 });
  const changes = (): string[] => readFileSync(join(directory, 'changes'), 'utf8').trim().split('\n');
  const PATH = `${directory}:/usr/bin:/bin`;
  const run = (VARIANT: string, FAILS = ''): string =>
    publish(
      parseAddresses('https://files.example'),
      { programs: '', extras: [], secrets: "/it's $HOME" },
      { PATH, VARIANT, FAILS },
    );
  expect(run('open')).toContain('dcos package install kubernetes-node');
  expect(changes()).toEqual([
    expect.stringMatching(/^buildx build .* --output type=image,name=files.example\/etcd-mesos:/),
    'package repo add --index=0 etcd-mesos https://files.example/repo.json',
    "config set kubectl.kubeconfig /it's $HOME/admin.yaml",
  ]);
  expect(() => run('enterprise', 'security')).toThrow('has failed');
  refuseSecondSecrets('/new', { PATH });
  run('enterprise');
  run('enterprise');
  expect(() => refuseSecondSecrets('/new', { PATH })).toThrow('already has secrets');
  const added = changes().filter((line) => /^(package|security)/.test(line));
  expect(added).toHaveLength(10);
  expect(added).toContain(
    "security secrets create --file /it's $HOME/node/bootstrap.pem kubernetes-node/bootstrap-pem",
  );
});
