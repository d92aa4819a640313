import { END_HEADERS, END_STREAM, type FrameHeader, frameOf, TYPE } from './http2-frames.ts';
import { type LongRequests, type OpenRequests, UNAVAILABLE } from './open-requests.ts';

interface Stream {
  readonly openedAtMs: number;
  /** When the client sent its oldest message that has no answer, or `null` if it waits for nothing. */
  sentAtMs: number | null;
  hasResponseHeaders: boolean;
  /** Whether that message may have gone to a lost leader. */
  isSuspect: boolean;
  /** Whether the client has sent all that it has to say, unlike in a watch or a keep-alive. */
  isSent: boolean;
}

/** Further streams of one connection are forwarded, but not tracked. */
const STREAMS_MAX = 10_000;

/**
 * Knows on which streams of one connection the client has spoken last. That finds calls without a response, and also
 * lease keep-alives without one. It does not find a watch that is merely quiet.
 */
export class OpenStreams implements OpenRequests {
  readonly #streams = new Map<number, Stream>();

  noteClientFrame({ type, flags, length, stream: id }: FrameHeader, nowMs: number): void {
    const stream = this.#streams.get(id);
    if (type === TYPE.reset) this.#streams.delete(id);
    else if (stream !== undefined && type === TYPE.data && length > 0) stream.sentAtMs ??= nowMs;
    else if (stream === undefined && type === TYPE.headers && this.#streams.size < STREAMS_MAX)
      this.#streams.set(id, {
        openedAtMs: nowMs,
        sentAtMs: null,
        hasResponseHeaders: false,
        isSuspect: false,
        isSent: (flags & END_STREAM) !== 0,
      });
    if (stream !== undefined && type === TYPE.data && flags & END_STREAM) stream.isSent = true;
  }

  noteMemberFrame({ type, flags, stream: id }: FrameHeader): void {
    const isAnswer = type === TYPE.headers || type === TYPE.data;
    const stream = this.#streams.get(id);
    if (type === TYPE.reset || (isAnswer && flags & END_STREAM)) this.#streams.delete(id);
    else if (isAnswer && stream !== undefined) {
      stream.sentAtMs = null;
      stream.hasResponseHeaders = true;
      stream.isSuspect = false;
    }
  }

  hasUnanswered(sinceMs: number): boolean {
    return [...this.#streams.values()].some((stream) => isUnanswered(stream, sinceMs));
  }

  suspectUnanswered(sinceMs: number): void {
    for (const stream of this.#streams.values()) stream.isSuspect = isUnanswered(stream, sinceMs);
  }

  get hasSuspects(): boolean {
    return [...this.#streams.values()].some(({ isSuspect }) => isSuspect);
  }

  countLong(beforeMs: number): LongRequests {
    const calls = [...this.#streams.values()].filter(isCall);
    // A call that has had its first answer and goes on, such as observing an election, delays a drain too.
    // Only its age tells it from a response that is on its way.
    const waiting = calls.filter(({ openedAtMs, sentAtMs, hasResponseHeaders }) =>
      sentAtMs === null ? hasResponseHeaders && openedAtMs <= beforeMs : sentAtMs <= beforeMs,
    );
    return { waitingCalls: waiting.length, streams: this.#streams.size - calls.length };
  }

  get hasCalls(): boolean {
    return [...this.#streams.values()].some(isCall);
  }

  /** Forgets the suspect streams, or the watches and keep-alives, and returns the frames that end them. */
  end(which: 'suspect' | 'endless'): {
    readonly count: number;
    readonly toClient: Buffer;
    readonly toMember: Buffer;
  } {
    const ended = [...this.#streams].filter(([, stream]) =>
      which === 'suspect' ? stream.isSuspect : !isCall(stream),
    );
    for (const [id] of ended) this.#streams.delete(id);
    const toClient = ended.flatMap(([id, { hasResponseHeaders }]) => [
      frameOf(TYPE.headers, END_HEADERS | END_STREAM, id, [
        ...(hasResponseHeaders ? [] : HEAD),
        ...TIMED_OUT,
      ]),
      frameOf(TYPE.reset, 0, id, NO_ERROR),
    ]);
    const toMember = ended.map(([id]) => frameOf(TYPE.reset, 0, id, CANCEL));
    return { count: ended.length, toClient: Buffer.concat(toClient), toMember: Buffer.concat(toMember) };
  }
}

/** A large request to a slow member may still be on its way. */
const isCall = ({ isSent, sentAtMs, hasResponseHeaders }: Stream): boolean =>
  isSent || (sentAtMs !== null && !hasResponseHeaders);

const isUnanswered = ({ sentAtMs }: Stream, sinceMs: number): boolean =>
  sentAtMs !== null && sentAtMs >= sinceMs;

/** Never REFUSED_STREAM: it promises that nothing was applied, and gRPC then repeats the request by itself. */
const [NO_ERROR, CANCEL] = [
  [0, 0, 0, 0],
  [0, 0, 0, 8],
];

/** Literals without indexing leave the compression state alone (RFC 7541, section 6.2.2). Each text is below 127 bytes. */
const fieldsOf = (fields: Readonly<Record<string, string>>): readonly number[] =>
  Object.entries(fields).flatMap((field) => [
    0,
    ...field.flatMap((text) => [text.length, ...Buffer.from(text)]),
  ]);

/** A client of etcd's JSON API would take the usual 200 for success. To gRPC, 504 means Unavailable too. */
const HEAD = fieldsOf({ ':status': '504', 'content-type': 'application/grpc' });
/**
 * What etcd itself would answer after its timeout, so clients know it as an unknown outcome. The Go client then repeats
 * reads, resumes watches and keep-alives, and reports writes as failed. It would give up a watch after "no leader".
 */
const TIMED_OUT = fieldsOf({
  'grpc-status': String(UNAVAILABLE),
  'grpc-message': 'etcdserver: request timed out, possibly due to previous leader failure',
});
