import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openS3 } from '../../../src/runtime/archive/s3-archive-store.ts';
import type { S3Credentials } from '../../../src/runtime/archive/s3-client.ts';
import { readCredentialsFile, readNamedServer } from '../../../src/runtime/archive/s3-credentials-file.ts';

function fileWith(text: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-credentials-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file'), text);
  return join(directory, 'file');
}

const read = (text: string): Promise<S3Credentials> => readCredentialsFile(fileWith(text));
const ID = 'aws_access_key_id = id\n';

test.for([
  '[far-away]\r\naws_access_key_id = id\r\naws_secret_access_key = a/b+=\r\n',
  'aws_access_key_id = "id"\naws_secret_access_key = \'a/b+=\'',
  '# AWS_ACCESS_KEY_ID=old\nexport AWS_ACCESS_KEY_ID=id\nexport AWS_SECRET_ACCESS_KEY="a/b+="\n',
  'AWS_ACCESS_KEY_ID=id # backups\nAWS_SECRET_ACCESS_KEY="a/b+=" # new\nAWS_SESSION_TOKEN=""',
  `\uFEFF[a]\n${ID}${ID}aws_secret_access_key = a/b+= ; new\naws_session_token = # none\n[b]\nregion = x`,
  '$Env:AWS_ACCESS_KEY_ID="id";\n$Env:AWS_SECRET_ACCESS_KEY="a/b+="',
])('reads %j', async (text) => {
  expect(await read(text)).toEqual({ accessKeyId: 'id', secretAccessKey: 'a/b+=' });
});

test.for([
  ['two words', 'two words'],
  ['"two # words"', 'two # words'],
  ['a#b;c$d', 'a#b;c$d'],
  ['#a', '#a'],
  ["'$HOME'", '$HOME'],
  ['"a\\"b\\$c"', 'a"b$c'],
])('reads the secret %s', async ([written, secret]) => {
  expect((await read(`${ID}AWS_SECRET_ACCESS_KEY=${written}`)).secretAccessKey).toBe(secret);
});

test.for([
  ['', 'aws_secret_access_key is missing'],
  ['aws_secret_access_key = ""', 'aws_secret_access_key is empty'],
  ['aws_secret_access_key = hidden\naws_secret_access_key = hidden2', 'line 3 differs from an earlier line'],
  ['[other]\naws_secret_access_key = hidden', 'line 3 belongs to a second profile'],
  ['aws_secret_access_key = "hidden', 'line 2 has quotation marks'],
  ['aws_secret_access_key = “hidden”', 'line 2 has quotation marks'],
  ['aws_secret_access_key = hid\u200Bden', 'line 2 contains an invisible character'],
  ['export AWS_SECRET_ACCESS_KEY="$(cat hidden)"', 'line 2 needs a shell'],
  ['export AWS_SECRET_ACCESS_KEY=hidden AWS_REGION=x', 'line 2 needs a shell'],
])('names what is wrong with %j, but not the secret', async ([text, cause = '']) => {
  const error = await read(ID + text).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'denied', message: expect.stringContaining(cause) });
  expect(String(error)).not.toContain('hid');
});

test.for([
  `[a]\r\nregion = north\r\n${ID}endpoint_url = http://127.0.0.1:1 # ours\r\n[b]\nregion = south`,
  `[b]\nregion = south\n[a]\n${ID}region=north\ns3 =\n  endpoint_url = http://127.0.0.1:1`,
  `[a]\n${ID}region = north \nendpoint_url = "http://127.0.0.1:1"\t\n`,
  'export AWS_ACCESS_KEY_ID=id\nexport AWS_DEFAULT_REGION="north"\nAWS_ENDPOINT_URL_S3=http://127.0.0.1:1',
])('finds the server that belongs to the key in %j', async (text) => {
  expect(await readNamedServer(fileWith(text))).toEqual({ endpoint: 'http://127.0.0.1:1', region: 'north' });
});

test('reads a session token under its older name', async () => {
  const credentials = await read(`${ID}aws_secret_access_key = a\naws_security_token = token`);
  expect(credentials.sessionToken).toBe('token');
});

test.for([
  '[backups]\nrole_arn = arn:aws:iam::1:role/backups\nsource_profile = base',
  'export AWS_ROLE_ARN=arn:aws:iam::1:role/backups',
])('does not take a key in place of the role in %j', async (role) => {
  await expect(read(`[base]\n${ID}aws_secret_access_key = a\n${role}`)).rejects.toThrow(/names a role/);
});

test.for(['use_fips_endpoint = true', 'AWS_ENDPOINT_URL_STS=http://127.0.0.1:1', 'AWS_ENDPOINT=""'])(
  '%s names no server',
  async (line) => {
    expect((await readNamedServer(fileWith(ID + line))).endpoint).toBeUndefined();
  },
);

test.for([
  'endpoint_url = http://127.0.0.1:1',
  'services = ours',
  '[services ours]\ns3 =\n  endpoint_url = http://127.0.0.1:1',
  '[profile a]\nendpoint_url = http://127.0.0.1:1',
  'AWS_ENDPOINT_URL=\nAWS_ENDPOINT=http://127.0.0.1:1',
  'export WALE_S3_ENDPOINT=http+path://127.0.0.1:1',
])('a key for another server is not sent to Amazon: %j', async (server) => {
  const s3CredentialsFile = fileWith(`[a]\n${ID}aws_secret_access_key = a\n${server}`);
  const location = { archive: 's3://bucket/etcd', s3CredentialsFile, optionPrefix: '--archive-' };

  await expect(openS3(location, { readOnly: true }, AbortSignal.abort())).rejects.toMatchObject({
    code: 'unsuitable',
    hint: expect.stringContaining('Set --archive-s3-endpoint'),
  });
});
