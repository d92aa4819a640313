import type { X509Certificate } from 'node:crypto';

/* The parts of a certificate (RFC 5280) that Node.js does not show. */

export interface CertificateFields {
  readonly hasNegativeSerial: boolean;
  /** Whether an ECDSA key spells out the parameters of its curve, instead of naming it. */
  readonly hasExplicitCurve: boolean;
  readonly hasCompressedPoint: boolean;
  /** Whether the issuer has signed with an algorithm that Go verifies. */
  readonly hasKnownSignature: boolean;
  /** Whether it has signed with RSA-PSS, and with other parameters than the three sets that Go knows. */
  readonly hasUnusualPss: boolean;
  readonly hasExtensions: boolean;
  readonly hasUnknownCriticalExtension: boolean;
  /** How many CAs may stand below this one. */
  readonly pathLength: number;
  /** A chain with this many certificates below this one needs a policy (`requireExplicitPolicy`). */
  readonly policyNeededFrom: number;
  readonly nameConstraints: readonly NameConstraint[];
}

export interface NameConstraint {
  readonly isExclusion: boolean;
  readonly type: 'email' | 'dns' | 'uri' | 'other';
  readonly name: string;
}

const SEQUENCE = 0x30;
const INTEGER = 0x02;
const VERSION = 0xa0;
const EXTENSIONS = 0xa3;
const EXCLUDED = 0xa1;
const REQUIRE_POLICY = 0x80;
const PSS_FIELDS = { hash: 0xa0, mask: 0xa1, saltLength: 0xa2 };
const UNCOMPRESSED = 0x04;
const NAME_TYPES: ReadonlyMap<number | undefined, NameConstraint['type']> = new Map([
  [0x81, 'email'],
  [0x82, 'dns'],
  [0x86, 'uri'],
]);

/** The extensions that both Go and OpenSSL allow to be critical, with their encoded identifiers. */
const KNOWN = {
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  nameConstraints: '551d1e',
  crlDistributionPoints: '551d1f',
  certificatePolicies: '551d20',
  policyMappings: '551d21',
  policyConstraints: '551d24',
  extendedKeyUsage: '551d25',
  inhibitAnyPolicy: '551d36',
};

const SIGNATURES = {
  rsaPss: '2a864886f70d01010a',
  rsaSha256: '2a864886f70d01010b',
  rsaSha384: '2a864886f70d01010c',
  rsaSha512: '2a864886f70d01010d',
  ecdsaSha256: '2a8648ce3d040302',
  ecdsaSha384: '2a8648ce3d040303',
  ecdsaSha512: '2a8648ce3d040304',
  ed25519: '2b6570',
};

/** The lengths of SHA-256, SHA-384 and SHA-512, by their encoded identifiers. */
const HASH_BYTES: Readonly<Record<string, number>> = {
  '608648016503040201': 32,
  '608648016503040202': 48,
  '608648016503040203': 64,
};

export function fieldsOf({ raw, publicKey }: X509Certificate): CertificateFields {
  const [body] = unwrapped({ content: raw });
  const fields = partsOf(body).filter(({ tag }) => tag !== VERSION);
  const [serial, signature, _issuer, _validity, _subject, key] = fields;
  const [_algorithm, parameters] = unwrapped(key);
  const [_unusedBits, pointForm] = partsOf(key)[1]?.content ?? [];
  const extensions = unwrapped(fields.find(({ tag }) => tag === EXTENSIONS)).map((extension) => {
    const [id, ...rest] = partsOf(extension);
    const isCritical = rest.length > 1 && rest[0]?.content[0] !== 0;
    return { id: id?.content.toString('hex') ?? '', isCritical, value: rest.at(-1) };
  });
  const contentOf = (id: string): Value[] => unwrapped(extensions.find((one) => one.id === id)?.value);
  const length = contentOf(KNOWN.basicConstraints).find(({ tag }) => tag === INTEGER);
  const policy = contentOf(KNOWN.policyConstraints).find(({ tag }) => tag === REQUIRE_POLICY);
  return {
    hasNegativeSerial: (serial?.content[0] ?? 0) >= 0x80,
    hasExplicitCurve: publicKey.asymmetricKeyType === 'ec' && parameters?.tag === SEQUENCE,
    hasCompressedPoint: publicKey.asymmetricKeyType === 'ec' && pointForm !== UNCOMPRESSED,
    hasKnownSignature: Object.values(SIGNATURES).includes(
      partsOf(signature)[0]?.content.toString('hex') ?? '',
    ),
    hasUnusualPss: isUnusualPss(signature),
    hasExtensions: extensions.length > 0,
    hasUnknownCriticalExtension: extensions.some(
      ({ id, isCritical }) => isCritical && !Object.values(KNOWN).includes(id),
    ),
    pathLength: length === undefined ? Number.POSITIVE_INFINITY : numberOf(length.content),
    policyNeededFrom: policy === undefined ? Number.POSITIVE_INFINITY : numberOf(policy.content),
    nameConstraints: contentOf(KNOWN.nameConstraints).flatMap(constraintsIn),
  };
}

function isUnusualPss(signature: Value | undefined): boolean {
  const [algorithm, parameters] = partsOf(signature);
  if (algorithm?.content.toString('hex') !== SIGNATURES.rsaPss) return false;

  const field = (wanted: number): Value | undefined => partsOf(parameters).find(({ tag }) => tag === wanted);
  const hash = unwrapped(field(PSS_FIELDS.hash))[0]?.content.toString('hex') ?? '';
  const maskHash = partsOf(unwrapped(field(PSS_FIELDS.mask))[1])[0]?.content.toString('hex');
  const [salt] = partsOf(field(PSS_FIELDS.saltLength));
  return salt === undefined || numberOf(salt.content) !== HASH_BYTES[hash] || maskHash !== hash;
}

function constraintsIn(list: Value): NameConstraint[] {
  return partsOf(list).map((subtree) => {
    const [base] = partsOf(subtree);
    return {
      isExclusion: list.tag === EXCLUDED,
      type: NAME_TYPES.get(base?.tag) ?? 'other',
      name: base?.content.toString('latin1') ?? '',
    };
  });
}

interface Value {
  readonly tag?: number;
  readonly content: Buffer;
}

const numberOf = (bytes: Buffer): number => bytes.reduce((sum, byte) => sum * 256 + byte, 0);

/** Splits DER into the values that it holds. */
function partsOf(value: Value | undefined): Value[] {
  const parts: Value[] = [];
  let rest = value?.content ?? Buffer.of();
  while (rest.length >= 2) {
    const size = rest.readUInt8(1);
    const start = size < 0x80 ? 2 : 2 + size - 0x80;
    const end = start + (size < 0x80 ? size : numberOf(rest.subarray(2, start)));
    parts.push({ tag: rest.readUInt8(0), content: rest.subarray(start, end) });
    rest = rest.subarray(end);
  }
  return parts;
}

/** The parts of the first value inside this one. */
const unwrapped = (value: Value | undefined): Value[] => partsOf(partsOf(value)[0]);
