/** Returns the authentication headers for a request to a master. Called before every request. */
export interface MasterHeaders {
  (): Promise<Readonly<Record<string, string>>>;
  /**
   * Called when a master rejects these headers with status 401. Returns `true` if the next request will get fresh
   * headers. Static credentials do not need this method.
   */
  readonly renew?: (refused: Readonly<Record<string, string>>) => boolean;
}

/** Provides the headers for HTTP Basic authentication with the Mesos master. */
export function basicHeaders(principal: string, secret: string): MasterHeaders {
  const credentials = Buffer.from(`${principal}:${secret}`, 'utf8').toString('base64');
  return () => Promise.resolve({ authorization: `Basic ${credentials}` });
}
