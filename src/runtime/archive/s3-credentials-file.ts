import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { describeError } from '../../base/errors.ts';
import { readTextFile } from '../machine/text-file.ts';
import type { S3Credentials } from './s3-client.ts';

/** Reads an AWS credentials file with one profile of any name. Rejects with an {@link ArchiveStoreError} (`denied`). */
export async function readCredentialsFile(file: string): Promise<S3Credentials> {
  const text = await readTextFile(file).catch((cause: unknown) => {
    throw new ArchiveStoreError('denied', `${file} cannot be read: ${describeError(cause)}`, { cause });
  });
  const valuesOf = (name: string): readonly string[] =>
    [
      ...text.matchAll(
        new RegExp(`^[ \\t]*(?:export[ \\t]+)?aws_${name}[ \\t]*=[ \\t]*(["']?)(\\S+)\\1`, 'gim'),
      ),
    ].map(([, , value = '']) => value);
  const [accessKeyId, ...others] = valuesOf('access_key_id');
  const [[secretAccessKey], [sessionToken]] = [valuesOf('secret_access_key'), valuesOf('session_token')];
  if (accessKeyId !== undefined && secretAccessKey !== undefined && others.length === 0)
    return { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) };
  throw new ArchiveStoreError('denied', `${file} does not hold exactly one S3 access key`, {
    hint: 'The file needs the lines aws_access_key_id = … and aws_secret_access_key = …, as in ~/.aws/credentials.',
  });
}
