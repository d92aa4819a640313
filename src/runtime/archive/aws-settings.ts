import { homedir } from 'node:os';
import path from 'node:path';
import { externalDataInterceptor } from '@smithy/core/config';
import { describeError, hasCode } from '../../base/errors.ts';
import { readTextFile } from '../machine/text-file.ts';

/** The AWS config and credentials files, each with the environment variable that overrides its path. */
const FILES = [
  ['AWS_CONFIG_FILE', 'config'],
  ['AWS_SHARED_CREDENTIALS_FILE', 'credentials'],
] as const;

/** Variables that the S3 client reads itself. */
const VARIABLES = [
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_SESSION_TOKEN',
  'AWS_PROFILE',
  'AWS_REGION',
  'AWS_DEFAULT_REGION',
] as const;

let problems: readonly string[] = [];

/**
 * Loads and caches the AWS region and credentials, replacing the S3 client's built-in loader. The built-in loader
 * cannot parse UTF-16 files, hangs on pipes, and keeps trailing newlines in access keys.
 */
export async function readAwsSettings(): Promise<void> {
  for (const name of VARIABLES) {
    const value = process.env[name];
    if (value !== undefined && value !== value.trim()) process.env[name] = value.trim();
  }
  const found: string[] = [];
  let profiles = '';
  for (const [variable, name] of FILES) {
    const file = process.env[variable] || path.join(homedir(), '.aws', name);
    try {
      const text = await readTextFile(file);
      externalDataInterceptor.interceptFile(file, text);
      profiles += text;
    } catch (error) {
      const isAbsent = hasCode(error, 'ENOENT') && !process.env[variable];
      if (isAbsent) continue;
      found.push(`${file} cannot be read: ${describeError(error)}`);
      externalDataInterceptor.interceptFile(file, '');
    }
  }
  const profile = process.env['AWS_PROFILE'] ?? '';
  if (profile !== '' && !profiles.includes(profile))
    found.push(`there is no AWS profile ${profile} (AWS_PROFILE)`);
  problems = found;
}

/**
 * Returns the problems found while loading the AWS settings. These problems matter only if no other source, such as the
 * instance role, provides credentials.
 */
export const problemsOfAwsSettings = (): readonly string[] => problems;
