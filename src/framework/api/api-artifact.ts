import { type ApiRoute, problem, status } from './api-routes.ts';

export interface ServedArtifact {
  /** The file name, which is the last segment of the download URL. */
  readonly name: string;
  readonly sizeBytes: number;
  /** Hex-encoded. */
  readonly sha256: string;
  /** Opens a new read stream for the file. */
  open(): ReadableStream<Uint8Array>;
}

export const artifactPath = (name: string): string => `/v1/artifacts/${encodeURIComponent(name)}`;

/** The maximum number of tarballs listed in an error hint. */
const LISTED_MAX = 5;

/** Tarballs are served without authentication because they contain only Node.js, etcd-mesos and etcd. */
export function artifactRoute(artifacts: readonly ServedArtifact[]): ApiRoute {
  return status('/v1/artifacts/:name', 'the tarballs that member tasks download', (context) => {
    const artifact = artifacts.find(({ name }) => name === context.req.param('name'));
    if (artifact === undefined) {
      const available = artifacts.slice(0, LISTED_MAX).map(({ name }) => artifactPath(name));
      const hint =
        available.length === 0 ? 'This scheduler serves no tarballs.' : `Available: ${available.join(', ')}.`;
      return problem(context, 404, `artifact ${context.req.param('name')} not found`, hint);
    }
    const etag = `"${artifact.sha256}"`;
    const headers = { etag, 'cache-control': 'no-cache' };
    if (context.req.header('if-none-match') === etag) return context.body(null, 304, headers);
    return new Response(context.req.method === 'HEAD' ? null : artifact.open(), {
      headers: {
        ...headers,
        'content-type': 'application/octet-stream',
        'content-length': String(artifact.sizeBytes),
      },
    });
  });
}
