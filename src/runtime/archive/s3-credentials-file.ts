import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { describeError } from '../../base/errors.ts';
import { secretProblem } from '../../text/secret-text.ts';
import { readTextFile } from '../machine/text-file.ts';
import type { S3Credentials } from './s3-client.ts';

const COMMAND = /(export\s+|set\s+|\$env:)/.source;
const SETTING = new RegExp(
  `^${COMMAND}?(aws_(?:access_key_id|secret_access_key|(?:session|security)_token))\\s*=(.*)$`,
  'is',
);
/** In both formats, only a comment may follow a value, and it begins after a space. */
const VALUE = /^\s*(?:'([^']*)';?|"((?:[^"\\]|\\.)*)";?|(?![#;]\s)([^\s"'‘“„].*?)??)(?:\s+[#;].*)?$/s;

/** As AWS, WAL-G and others spell it. `services` refers to a section that may be in another file. */
const ENDPOINT = /endpoint(?:_url)?(?:_s3)?|(?:\w+_)?s3_endpoint(?:_url)?|services/.source;

/** What the file says about the server of its access key. */
export interface NamedServer {
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
}

/**
 * Reads one profile of any name, as in `~/.aws/credentials`, or a file of environment variables. Rejects with an
 * {@link ArchiveStoreError} (`denied`), whose message never quotes a value.
 */
export async function readCredentialsFile(file: string): Promise<S3Credentials> {
  const text = await textOf(file);
  const refusal = (why: string): ArchiveStoreError =>
    new ArchiveStoreError('denied', `${file} does not hold exactly one S3 access key: ${why}`, {
      hint: 'The file needs the lines aws_access_key_id = … and aws_secret_access_key = …, as in ~/.aws/credentials.',
    });
  if (settingIn(text, 'role_arn') !== undefined) {
    throw new ArchiveStoreError('denied', `${file} names a role, which would not be assumed`, {
      hint: 'Remove role_arn to use the key itself. For the role, give no credentials file, and set AWS_PROFILE.',
    });
  }

  const values = new Map<string, string>();
  let isOtherProfile = false;
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    isOtherProfile ||= values.size > 0 && /^\s*\[/.test(line);
    const [, command, written, rest = ''] = SETTING.exec(line.trim()) ?? [];
    if (written === undefined) continue;
    const name = written.toLowerCase().replace('security_token', 'session_token');
    const where = `${written} in line ${at + 1}`;
    const [whole, single, double, bare = ''] = VALUE.exec(rest) ?? [];
    if (whole === undefined)
      throw refusal(`${where} has quotation marks that are curly, or do not enclose it`);
    const value = single ?? double?.replace(/\\([$`"\\])/g, '$1') ?? bare;
    if (/^\$(?:[({]|[A-Z_]+$)/.test(double ?? bare) || (command !== undefined && /\s|;$/.test(bare)))
      throw refusal(`${where} needs a shell to be read; put the value itself in single quotation marks`);
    // Only the secret is not sent in a header, and some servers allow spaces in it.
    const isSecret = name === 'aws_secret_access_key';
    const problem =
      value && secretProblem(isSecret ? value.replaceAll(' ', '') : value, isSecret ? 'any' : 'header');
    if (problem) throw refusal(`${where} ${problem}`);
    if (isOtherProfile) throw refusal(`${where} belongs to a second profile`);
    if ((values.get(name) ?? value) !== value) throw refusal(`${where} differs from an earlier line`);
    values.set(name, value);
  }
  const required = (name: string): string => {
    const value = values.get(name);
    if (!value) throw refusal(`${name} is ${value === undefined ? 'missing' : 'empty'}`);
    return value;
  };
  const [accessKeyId, secretAccessKey] = [required('aws_access_key_id'), required('aws_secret_access_key')];
  const sessionToken = values.get('aws_session_token');
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}

export async function readNamedServer(file: string): Promise<NamedServer> {
  const text = await textOf(file);
  const profile = text.split(/^\s*\[/m).find((part) => settingIn(part, 'access_key_id') !== undefined) ?? '';

  return {
    // The file has only one key, so an endpoint in any section is that key's.
    endpoint: settingIn(text, ENDPOINT),
    region: settingIn(profile, '(?:default_)?region'),
  };
}

/** Returns the first value that is not empty. */
function settingIn(text: string, namePattern: string): string | undefined {
  const setting = new RegExp(`^\\s*${COMMAND}?(?:aws_)?(?:${namePattern})[ \\t]*=(?<rest>.*)$`, 'gim');

  for (const { groups } of text.matchAll(setting)) {
    const [, single, double, bare] = VALUE.exec(groups?.['rest']?.trim() ?? '') ?? [];
    const value = single ?? double ?? bare;
    if (value) return value;
  }
  return undefined;
}

async function textOf(file: string): Promise<string> {
  return await readTextFile(file).catch((cause: unknown) => {
    throw new ArchiveStoreError('denied', `${file} cannot be read: ${describeError(cause)}`, { cause });
  });
}
