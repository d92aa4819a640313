import { createPublicKey, generateKeyPairSync, verify } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import {
  loginToken,
  parseServiceAccount,
  ServiceAccountError,
  tokenExpiryMs,
} from '../../src/mesos/service-account.ts';

const PEM = { type: 'pkcs8', format: 'pem' } as const;
const RSA = generateKeyPairSync('rsa', { modulusLength: 2048 });
const KEY = RSA.privateKey.export(PEM).toString();
const CREDENTIALS = {
  uid: 'etcd',
  private_key: KEY,
  scheme: 'RS256',
  login_endpoint: 'https://leader.mesos/acs/api/v1/auth/login',
};

const partOf = (token: string, at: number): unknown =>
  JSON.parse(Buffer.from(token.split('.')[at] ?? '', 'base64url').toString('utf8'));

describe('the credentials of a service account', () => {
  it('are parsed in DC/OS format, with or without the optional fields', () => {
    expect(parseServiceAccount(JSON.stringify(CREDENTIALS))).toMatchObject({
      uid: 'etcd',
      loginUrl: 'https://leader.mesos/acs/api/v1/auth/login',
    });
    const bare = JSON.stringify({ uid: 'etcd', private_key: KEY, public_key: 'not ours' });
    expect(parseServiceAccount(bare).loginUrl).toBeNull();
  });

  const weak = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey.export(PEM).toString();
  const other = generateKeyPairSync('ed25519').privateKey.export(PEM).toString();
  it.each([
    ['no JSON', `{"uid":"etcd","private_key":"${KEY.slice(0, 80)}`, 'not JSON'],
    ['no object', '[]', 'the JSON itself'],
    ['no name', JSON.stringify({ ...CREDENTIALS, uid: undefined }), 'uid'],
    ['a name with a space', JSON.stringify({ ...CREDENTIALS, uid: 'a b' }), 'uid'],
    ['no key', JSON.stringify({ ...CREDENTIALS, private_key: undefined }), 'private_key'],
    ['another scheme', JSON.stringify({ ...CREDENTIALS, scheme: 'HS256' }), 'scheme'],
    [
      'a login address that is not HTTP',
      JSON.stringify({ ...CREDENTIALS, login_endpoint: 'ftp://x' }),
      'login_endpoint',
    ],
    [
      'a broken key',
      JSON.stringify({ ...CREDENTIALS, private_key: KEY.slice(0, 300) }),
      'must be an unencrypted private key',
    ],
    ['a short key', JSON.stringify({ ...CREDENTIALS, private_key: weak }), 'at least 2048 bits'],
    ['a key of another kind', JSON.stringify({ ...CREDENTIALS, private_key: other }), 'not an RSA key'],
    ['too much', JSON.stringify({ ...CREDENTIALS, more: 'x'.repeat(70_000) }), 'more than 65536 characters'],
  ])('are rejected without being revealed: %s', (_what, text, message) => {
    let error: unknown;
    try {
      parseServiceAccount(text);
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toBeInstanceOf(ServiceAccountError);
    const { message: problem, hint, cause } = error as ServiceAccountError;
    expect(problem).toContain(message);
    expect(`${problem} ${hint} ${String(cause)}`).not.toContain(KEY.slice(40, 70));
  });
});

describe('the signed request for a login', () => {
  const account = parseServiceAccount(JSON.stringify(CREDENTIALS));
  const token = loginToken(account, 1_700_000_000_500);

  it('is a JWT with the name of the account, valid for two minutes', () => {
    expect(partOf(token, 0)).toEqual({ alg: 'RS256', typ: 'JWT' });
    expect(partOf(token, 1)).toEqual({ uid: 'etcd', exp: 1_700_000_120 });
  });

  it('is signed with the account’s key', () => {
    const [head = '', payload = '', signature = ''] = token.split('.');
    const signed = Buffer.from(`${head}.${payload}`, 'utf8');
    const key = createPublicKey(RSA.privateKey);
    expect(verify('sha256', signed, key, Buffer.from(signature, 'base64url'))).toBe(true);
  });

  it('has an expiry time, which other tokens may lack', () => {
    expect(tokenExpiryMs(token)).toBe(1_700_000_120_000);
    const payload = (value: unknown): string =>
      `h.${Buffer.from(JSON.stringify(value)).toString('base64url')}.s`;
    for (const none of ['', 'a.b.c', payload({}), payload({ exp: 'soon' }), payload(null)]) {
      expect(tokenExpiryMs(none)).toBeNull();
    }
  });
});
