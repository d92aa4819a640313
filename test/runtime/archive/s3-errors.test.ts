import { S3ServiceException } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { isCredentialsError, storeError } from '../../../src/runtime/archive/s3-errors.ts';

const answered = (httpStatusCode: number, name: string, message: string): S3ServiceException =>
  new S3ServiceException({ name, message, $fault: 'client', $metadata: { httpStatusCode } });

test.for([
  [403, 'RequestTimeTooSkewed', 'the times differ', 'unavailable', /clock/],
  [400, 'ExpiredToken', 'it has ended', 'denied', /Credentials/],
  [403, 'AccessDenied', 'no right to it', 'denied', /docs\/s3\.md/],
  [404, 'XAdminUserNotFound', 'no such user', 'denied', /Credentials/],
  [404, 'NoSuchBucket', 'there is none', 'unsuitable', /bucket/],
  [403, 'QuotaExceeded', 'there is no room', 'full', /Free some space/],
] as const)('the error for %i %s includes the server’s message and a hint', (expected) => {
  const [status, name, message, code, hint] = expected;
  const error = storeError('a was not stored', answered(status, name, message));
  expect(error).toMatchObject({
    code,
    message: `a was not stored: the server returned ${status} ${name}: ${message}`,
  });
  expect(error.hint).toMatch(hint);
});

test('the hint does not suggest a wrong address if the server responded', () => {
  const error = storeError('a', answered(503, 'SlowDown', 'later'));
  expect([error.code, error.hint]).toEqual(['unavailable', undefined]);
  const lost = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
  expect(storeError('a', lost).hint).toContain('--s3-endpoint');
});

test('a response without a message is reported with its status', () => {
  expect(storeError('a', answered(403, 'QuotaExceeded', 'UnknownError')).message).toBe(
    'a: the server returned 403 QuotaExceeded',
  );
  expect(storeError('a', answered(400, 'Unknown', 'UnknownError')).message).toBe(
    'a: the server returned 400 and gave no reason',
  );
});

test.for([
  [401, 'Unauthorized', true],
  [401, 'Unknown', true],
  [404, 'XAdminUserNotFound', true],
  [403, 'AccessDenied', true],
  [400, 'ExpiredToken', true],
  [400, 'Unknown', true],
  [403, 'QuotaExceeded', false],
  [404, 'NoSuchKey', false],
  [500, 'Unknown', false],
] as const)('whether the credentials are read again after %i %s: %s', ([status, name, expected]) => {
  expect(isCredentialsError(answered(status, name, ''))).toBe(expected);
});
