import { countOf } from '../base/quantities.ts';

/*
 * Data is "intact" if its checksums match. It is "verified" if a database was also restored from it. Every sentence
 * about one restore says against what, because only a hash from etcd shows that the data is what etcd had.
 */

/** Follows the word "verified". @param hashes how many hashes from etcd the restored database has matched */
export function againstWhat(hashes: number): string {
  if (hashes === 0) return 'against checksums only';
  return `against checksums and ${countOf(hashes, 'hash', 'hashes')} from etcd`;
}
