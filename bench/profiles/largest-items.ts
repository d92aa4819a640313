import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { Runtime } from 'node:inspector';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { basename, join } from 'node:path';
import { SAMPLE_MS, type Slice } from './sampler.ts';

const ITEMS = 8;

interface Sample {
  readonly name: string;
  /** The innermost source file or package of the bundle on the stack. */
  readonly source: string | undefined;
}

/** Describes each process that has a profile in `directory`. The shares are of its main thread's busy time. */
export function largestItems(directory: string): readonly string[] {
  const files = readdirSync(directory).filter((file) => file.endsWith('.cpuprofile'));
  return [...Map.groupBy(files, (file) => file.split('.')[0])].flatMap(([owner, own]) => {
    const slices = own.map((file) => JSON.parse(readFileSync(join(directory, file), 'utf8')) as Slice);
    const busy = slices.flatMap(samplesOf).filter(({ name }) => name !== '(idle)');
    const cpuSeconds = slices.reduce((sum, slice) => sum + slice.cpuSeconds, 0);
    const busySeconds = (busy.length * SAMPLE_MS) / 1000;
    return [
      `  ${owner}: ${cpuSeconds.toFixed(1)} CPU s; the main thread was busy for ${busySeconds.toFixed(1)} s`,
      `    functions: ${largest(busy.map(({ name, source }) => (source ? `${name} (${source})` : name)))}`,
      `    files: ${largest(busy.map(({ source }) => source ?? 'Node.js'))}`,
    ];
  });
}

function largest(labels: readonly string[]): string {
  return [...Map.groupBy(labels, (label) => label)]
    .toSorted(([, one], [, other]) => other.length - one.length)
    .slice(0, ITEMS)
    .map(([label, all]) => `${Math.round((100 * all.length) / labels.length)} % ${label}`)
    .join(', ');
}

function samplesOf({ nodes, samples = [] }: Slice): readonly Sample[] {
  const callerSources = new Map<number, string | undefined>();
  const byNode = new Map<number, Sample>();
  // V8 lists a caller before the functions that it calls.
  for (const { id, callFrame, children = [] } of nodes) {
    const source = sourceOf(callFrame) ?? callerSources.get(id);
    byNode.set(id, { name: callFrame.functionName || 'anonymous', source });
    for (const child of children) callerSources.set(child, source);
  }
  return samples.flatMap((id) => byNode.get(id) ?? []);
}

const sourceMaps = new Map<string, SourceMap | null>();

function sourceOf({ url, lineNumber, columnNumber }: Runtime.CallFrame): string | undefined {
  if (!url.startsWith('file:')) return undefined;
  if (!sourceMaps.has(url)) sourceMaps.set(url, readSourceMap(new URL(`${url}.map`)));
  const entry = sourceMaps.get(url)?.findEntry(lineNumber, columnNumber) ?? {};
  const path = 'originalSource' in entry ? String(entry.originalSource) : url;
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? basename(path);
}

function readSourceMap(file: URL): SourceMap | null {
  return existsSync(file) ? new SourceMap(JSON.parse(readFileSync(file, 'utf8')) as SourceMapPayload) : null;
}
