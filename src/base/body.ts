export interface BodyText {
  readonly text: string;
  /** `false` if the body is longer than the limit. */
  readonly isComplete: boolean;
}

/** Reads up to `bytesMax` bytes of the body as UTF-8 and leaves the rest unread. Rejects if the stream fails. */
export async function readBody(body: AsyncIterable<Uint8Array>, bytesMax: number): Promise<BodyText> {
  const decoder = new TextDecoder();
  let text = '';
  let sizeBytes = 0;
  for await (const chunk of body) {
    const taken = chunk.subarray(0, bytesMax - sizeBytes);
    text += decoder.decode(taken, { stream: true });
    sizeBytes += taken.length;
    if (taken.length < chunk.length) return { text: text + decoder.decode(), isComplete: false };
  }
  return { text: text + decoder.decode(), isComplete: true };
}

/** Parses JSON. Returns `undefined` for invalid JSON, so that schema validation of the result fails. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
