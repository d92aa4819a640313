import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readCredentialsFile } from '../../../src/runtime/archive/s3-credentials-file.ts';

test.for([
  '[far-away]\r\naws_access_key_id = id\r\naws_secret_access_key = a/b+=\r\n',
  'aws_access_key_id = "id"\naws_secret_access_key = \'a/b+=\'',
  '# AWS_ACCESS_KEY_ID=old\nexport AWS_ACCESS_KEY_ID=id\nexport AWS_SECRET_ACCESS_KEY="a/b+="\n',
])('reads %j', async (text) => {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-credentials-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file'), text);
  expect(await readCredentialsFile(join(directory, 'file'))).toEqual({
    accessKeyId: 'id',
    secretAccessKey: 'a/b+=',
  });
});
