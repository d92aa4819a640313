import type { TlsRecord } from '../../../src/protocol/record/tls-record.ts';
import type { Authority } from '../../../src/protocol/tls/authority.ts';

/** A closed cluster at rest. The first CA signs. */
export function tlsRecordOf(authorities: readonly Authority[]): TlsRecord {
  return {
    wanted: 'required',
    keepsOldScheme: false,
    revision: 1,
    authorities: [...authorities],
    signer: authorities[0] === undefined ? null : { id: authorities[0].id, sinceMs: 0 },
    wantsAuthority: false,
    dropsOld: false,
    issued: [],
    inheritedRevocations: [],
    change: null,
  };
}
