import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { describeError } from '../../base/errors.ts';
import { secretProblem } from '../../text/secret-text.ts';
import { readTextFile } from '../machine/text-file.ts';
import type { S3Credentials } from './s3-client.ts';

const COMMAND = /(export\s+|set\s+|\$env:)/.source;
const SETTING = new RegExp(
  `^${COMMAND}?(aws_(?:access_key_id|secret_access_key|session_token))\\s*=(.*)$`,
  'is',
);
/** In both formats, only a comment may follow a value, and it begins after a space. */
const VALUE = /^\s*(?:'([^']*)';?|"((?:[^"\\]|\\.)*)";?|(?![#;]\s)([^\s"'‘“„].*?)??)(?:\s+[#;].*)?$/s;

/** What the profile of the access key says about its server. */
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
  const values = new Map<string, string>();
  let isOtherProfile = false;
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    isOtherProfile ||= values.size > 0 && /^\s*\[/.test(line);
    const [, command, written, rest = ''] = SETTING.exec(line.trim()) ?? [];
    if (written === undefined) continue;
    const [name, where] = [written.toLowerCase(), `${written} in line ${at + 1}`];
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
  const profiles = (await textOf(file)).split(/^\s*\[/m);
  const profile = profiles.find((text) => settingIn(text, 'access_key_id') !== undefined) ?? '';

  return {
    endpoint: settingIn(profile, 'endpoint_url(?:_s3)?'),
    region: settingIn(profile, '(?:default_)?region'),
  };
}

function settingIn(profile: string, namePattern: string): string | undefined {
  const setting = new RegExp(`^\\s*${COMMAND}?(?:aws_)?${namePattern}[ \\t]*=(?<rest>.*)$`, 'im');
  const [, single, double, bare] = VALUE.exec(setting.exec(profile)?.groups?.['rest']?.trim() ?? '') ?? [];
  return (single ?? double ?? bare) || undefined;
}

async function textOf(file: string): Promise<string> {
  return await readTextFile(file).catch((cause: unknown) => {
    throw new ArchiveStoreError('denied', `${file} cannot be read: ${describeError(cause)}`, { cause });
  });
}
