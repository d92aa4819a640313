/*
 * kube-apiserver stores an encrypted value as `k8s:enc:PROVIDER:VERSION:NAME:` and the ciphertext, and finds the key by
 * trying the names that it has. A name may contain colons, and random bytes may look like more of the name. So a value
 * gives a *reading*, which is the longest name that it allows, and the other values of its time decide what that means.
 */

const HEADER_BYTES_MAX = 300;
/** The ciphertext of both KMS versions begins with a control character. */
const HEADER = /^k8s:enc:(\w+:v\d+:[^:\uFFFD]+(?::[^\p{C}\uFFFD]*[^:\p{C}\uFFFD])?):/u;
/** `aescbc` writes whole blocks. */
const BLOCK_BYTES = 16;
/** Chance gives fewer than one value in 300 a longer reading. */
const CHANCE_MAX = 1 / 32;

/** Returns the reading, such as `aescbc:v1:key1`, if kube-apiserver has encrypted the value. */
export function encryptionKeyOf(value: Buffer): string | null {
  if (value.toString('latin1', 0, 'k8s:enc:'.length) !== 'k8s:enc:') return null;
  const longest = HEADER.exec(value.toString('utf8', 0, HEADER_BYTES_MAX))?.[1];
  if (longest === undefined) return null;
  if (!longest.startsWith('aescbc:')) return longest;

  const leavesBlocks = (name: string): boolean =>
    (value.length - Buffer.byteLength(`k8s:enc:${name}:`)) % BLOCK_BYTES === 0;
  return [...startsOf(longest), longest].findLast(leavesBlocks) ?? longest;
}

/** Whether a part of the reading may be ciphertext. */
export function isAmbiguous(reading: string): boolean {
  return shorterNamesOf(reading).length > 0;
}

/**
 * Returns the function that gives the key's name for a reading. That is a shorter name if other values have that one,
 * and so few have the longer that chance explains them.
 * @param readings one for each value
 */
export function findKeyNames(readings: Iterable<string>): (reading: string) => string {
  const counts = new Map<string, number>();
  for (const reading of readings) counts.set(reading, (counts.get(reading) ?? 0) + 1);

  return (reading) => {
    const explains = (name: string): boolean =>
      counts.has(name) && (counts.get(reading) ?? 0) <= 1 + (counts.get(name) ?? 0) * CHANCE_MAX;
    return shorterNamesOf(reading).find(explains) ?? reading;
  };
}

function shorterNamesOf(reading: string): string[] {
  if (reading.startsWith('kms:')) return [];

  const stepBytes = reading.startsWith('aescbc:') ? BLOCK_BYTES : 1;
  return startsOf(reading).filter((name) => Buffer.byteLength(reading.slice(name.length)) % stepBytes === 0);
}

/** The reading up to each colon in its name, the shortest first. */
function startsOf(reading: string): string[] {
  const parts = reading.split(':');
  return parts.map((_, count) => parts.slice(0, count).join(':')).slice(3);
}
