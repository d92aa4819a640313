import * as z from 'zod';
import { jsonOf } from '../base/body.ts';

/**
 * Identifies the software that a member runs. The cluster record stores this value as `<id> <JSON>`. The JSON part
 * holds the details needed to relaunch the member. Earlier releases stored only the ID.
 */
export interface ArtifactPin {
  /** `sha256:<hex>` of a tarball, `image:<name>`, or `checkout:<version>-<build>`. */
  readonly id: string;
  /** The etcd version in the artifact, such as `3.5.30`, or `null` if unknown. */
  readonly etcd: string | null;
  /** Where agents get the artifact from, or `null` if unknown. */
  readonly source: ArtifactSource | null;
  /** A hash of the tarball's unpacked files. Without this hash, the files cannot be kept on the member's volume. */
  readonly filesSha256?: string | undefined;
  /** The SHA-256 of the tarball that has the same software as the image. */
  readonly fallbackSha256?: string | undefined;
  /** Why the agent could not start the image. If set, the member's task runs the scheduler's tarball instead. */
  readonly imageFailure?: string | undefined;
  /**
   * If set, the member takes only etcd from this artifact. Each task takes its supervisor from the scheduler's current
   * artifact, whose ID is stored here.
   */
  readonly supervisor?: string | undefined;
  /** The task that was already running when this value was stored. That task still runs the previous software. */
  readonly replacesTask?: string | undefined;
}

const sourceSchema = z.discriminatedUnion('from', [
  /** Agents download the tarball from this URI. Only earlier releases stored its credentials. */
  z.strictObject({ from: z.literal('uri'), uri: z.string().min(1) }),
  /** Agents download the tarball from a scheduler. */
  z.strictObject({ from: z.literal('scheduler') }),
  /** Agents pull a container image. */
  z.strictObject({
    from: z.literal('image'),
    image: z.string().min(1),
    containerizer: z.enum(['mesos', 'docker']),
  }),
  /** The software is already installed on the agents, at these absolute paths. */
  z.strictObject({
    from: z.literal('checkout'),
    node: z.string().min(1),
    entry: z.string().min(1),
    etcdBinary: z.string().min(1),
  }),
]);
export type ArtifactSource = z.infer<typeof sourceSchema>;

const sha256Schema = z.string().regex(/^[0-9a-f]{64}$/);
const detailsSchema = z.object({
  etcd: z.string().min(1).nullable(),
  source: sourceSchema,
  filesSha256: sha256Schema.optional(),
  fallbackSha256: sha256Schema.optional(),
  imageFailure: z.string().optional(),
  supervisor: z.string().min(1).optional(),
  replacesTask: z.string().min(1).optional(),
});

/** Parses `<id> <JSON>` without throwing. The JSON part is ignored if it is invalid or in a newer format. */
export function readPin(text: string): ArtifactPin {
  const at = text.indexOf(' ');
  if (at < 0) return { id: text, etcd: null, source: null };
  const id = text.slice(0, at);
  const details = detailsSchema.safeParse(jsonOf(text.slice(at + 1)));
  return details.success ? { id, ...details.data } : { id, etcd: null, source: null };
}

export function writePin({
  id,
  etcd,
  source,
  filesSha256,
  fallbackSha256,
  imageFailure,
  supervisor,
  replacesTask,
}: ArtifactPin): string {
  const details = { etcd, source, filesSha256, fallbackSha256, imageFailure, supervisor, replacesTask };
  return source === null ? id : `${id} ${JSON.stringify(details)}`;
}

/** Sets or clears {@link ArtifactPin.imageFailure}. Returns `text` unchanged if the artifact is not an image. */
export function withImageFailure(text: string, imageFailure: string | undefined): string {
  const pin = readPin(text);
  return pin.source?.from === 'image' ? writePin({ ...pin, imageFailure }) : text;
}

export const tarballId = (sha256: string): string => `sha256:${sha256}`;

/** Returns the tarball's SHA-256 in lower-case hex, or `null` if the member does not run from a tarball. */
export function sha256Of({ id }: ArtifactPin): string | null {
  return /^sha256:([0-9a-f]{64})$/.exec(id)?.[1] ?? null;
}

/** Whether two serialized `ArtifactPin` values identify the same software. For tarballs, only the checksum counts. */
export function isSameArtifact(leftText: string, rightText: string): boolean {
  if (leftText === rightText) return true;
  const [left, right] = [readPin(leftText), readPin(rightText)];
  if (left.id !== right.id || left.supervisor !== right.supervisor) return false;
  if (sha256Of(left) !== null || left.source === null || right.source === null) return true;
  return left.etcd === right.etcd && JSON.stringify(left.source) === JSON.stringify(right.source);
}

export function describeArtifact(text: string): string {
  const { id, etcd, source, supervisor } = readPin(text);
  const shortId = id.startsWith('sha256:') ? id.slice(0, 'sha256:'.length + 12) : id;
  const name = source?.from === 'image' && source.containerizer === 'docker' ? `${id} in Docker` : shortId;
  const software = etcd === null ? name : `etcd ${etcd} (${name})`;
  return supervisor === undefined ? software : `${software} with a newer supervisor`;
}
