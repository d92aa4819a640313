import type { ArchiveStore } from '../src/backup/store/store-port.ts';
import { openDirectoryArchiveStore } from '../src/runtime/archive/directory-archive-store.ts';
import { openS3ArchiveStore } from '../src/runtime/archive/s3-archive-store.ts';
import type { S3Location } from '../src/runtime/archive/s3-client.ts';
import { type S3Server, s3ServerProgram, startS3Server } from '../test/contract/archive-store/s3-server.ts';

/** The archive location, which is passed to the benchmarked process on its command line. */
export type ArchivePlace = { readonly directory: string } | { readonly s3: S3Location };

export async function openPlace(place: ArchivePlace, signal: AbortSignal): Promise<ArchiveStore> {
  return 's3' in place
    ? await openS3ArchiveStore(place.s3, signal)
    : await openDirectoryArchiveStore(place.directory);
}

/** An S3 server on loopback, behind TLS and uneven latency. */
export async function startBenchS3(): Promise<S3Server> {
  const program = s3ServerProgram();
  if (program === null)
    throw new Error('versitygw is missing: ./scripts/check contract builds it if Go is installed');
  return await startS3Server(program);
}

export function placeIn(server: S3Server, prefix: string): ArchivePlace {
  return { s3: server.at(prefix) };
}
