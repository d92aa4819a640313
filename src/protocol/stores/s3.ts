import { baseOf, isLoopback, parseHttpAddress } from '../../base/http-address.ts';
import { matching, type OptionKind, pathKind, switchKind, textKind } from '../options/option-kinds.ts';
import { BUCKET_CAPABILITIES } from './capabilities.ts';
import type { StoreKind } from './store-kind.ts';

/** Amazon's default region, which most other S3 servers also accept. */
export const S3_REGION_DEFAULT = 'us-east-1';

/** Parses an S3 endpoint, or returns `null` if it is invalid. The scheme defaults to https (http for loopback). */
export function s3EndpointOf(text: string): string | null {
  const url = parseHttpAddress(text, HTTPS_PORT);
  if (url === null || baseOf(url) !== url.origin) return null;
  const isSpelledOut = text.includes('://') || isLoopback(url.hostname);
  return isSpelledOut ? url.origin : new URL(`https://${text.trim()}`).origin;
}
const HTTPS_PORT = 443;

const endpointKind: OptionKind<string> = {
  name: 'URL',
  accepts:
    'a server address without a path, such as https://s3.example.com:9000; the scheme defaults to https',
  schema: matching(/^(https?:\/\/)?[^/@\s]+\/?$/),
  parse: (text) => {
    const value = s3EndpointOf(text);
    return value === null ? null : { value };
  },
  format: (value) => value,
};

export const S3 = {
  title: 'an S3',
  example: 's3://bucket/prefix',
  pattern: /^s3:\/\/[A-Za-z0-9][\w.-]{1,254}(\/[^\s]*)?$/,
  capabilities: BUCKET_CAPABILITIES,
  options: {
    s3Endpoint: {
      name: 's3-endpoint',
      kind: endpointKind,
      archive: {
        about: 'Address of an S3-compatible server to use instead of Amazon S3.',
        whenAbsent: 'Amazon S3',
        command: 'S3 server, such as https://s3.example.com:9000; default: Amazon S3',
      },
      copy: { about: 'Address of an S3-compatible server for the second backup location.' },
      isPublic: true,
      namesServer: true,
    },
    s3Region: {
      name: 's3-region',
      kind: textKind(/^[A-Za-z0-9-]{1,64}$/, 'the name of a region, such as eu-central-1'),
      archive: {
        about: 'Region of the bucket.',
        whenAbsent: `AWS_REGION, AWS_DEFAULT_REGION or the AWS profile, else ${S3_REGION_DEFAULT}`,
        command: 'Region of the bucket; default: AWS_REGION or the AWS profile',
      },
      copy: { about: 'Region of the second backup location’s bucket.' },
      isPublic: true,
      usual: S3_REGION_DEFAULT,
    },
    s3PathStyle: {
      name: 's3-path-style',
      kind: switchKind,
      archive: {
        about:
          'Put the bucket name in the path instead of the host name. Most non-Amazon S3 servers need this.',
        command: 'Put the bucket name in the path, as most servers but Amazon’s need',
      },
      copy: { about: 'Put the second backup location’s bucket name in the path instead of the host name.' },
      isPublic: true,
    },
    s3CaFile: {
      name: 's3-ca-file',
      holds: 'credential',
      kind: pathKind,
      archive: {
        about:
          'PEM file with CA certificates for the S3 server. They are trusted in addition to the system CAs.',
        whenAbsent: 'only the system’s CAs are trusted',
        command: 'PEM file with CA certificates to trust in addition to the system CAs',
        secret: 'additional CA certificates for the S3 server (PEM)',
      },
      copy: {
        about: 'PEM file with additional CA certificates for the second backup location’s S3 server.',
        secret: 'additional CA certificates for the second backup location’s S3 server (PEM)',
      },
    },
    s3CredentialsFile: {
      name: 's3-credentials-file',
      holds: 'credential',
      kind: pathKind,
      // The package sets the variable of the AWS CLI instead, whose file may have several profiles.
      archive: {
        about: 'AWS credentials file with one profile of any name.',
        whenAbsent: 'the credentials that the AWS CLI would use',
        command:
          'AWS credentials file with one profile of any name; default: what the AWS CLI would use, such as AWS_ACCESS_KEY_ID',
      },
      copy: {
        about: 'AWS credentials file with one profile, for the second backup location.',
        whenAbsent: 'the same credentials as for the archive',
        command: 'AWS credentials file with one profile, for the copy; default: the same credentials',
        secret:
          'an AWS credentials file with one profile, for the second backup location. Default: the archive’s credentials',
      },
      isInherited: true,
    },
  },
} as const satisfies StoreKind;
