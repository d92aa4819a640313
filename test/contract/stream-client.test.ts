import { describe } from 'vitest';
import { createFakeMember } from '../backup/fake-member.ts';
import { streamClientContract } from './stream-client.ts';

// test/real-etcd/stream-client.test.ts runs the same tests against the installed etcd versions.
describe('the fake member used by the archive tests', () =>
  streamClientContract(async () => {
    const member = createFakeMember();
    return await Promise.resolve({
      connect: () => member.connect('http://m0'),
      write: async () => await Promise.resolve(member.write(1)),
      compact: async (revision: bigint) => await Promise.resolve(member.compact(revision)),
      grant: async () => await Promise.resolve({ id: 5n, ttlSeconds: 10n }),
      changeUsers: async () => {
        member.authRevision = (member.authRevision ?? 0n) + 1n;
        await Promise.resolve();
      },
      close: async () => await Promise.resolve(),
    });
  }));
