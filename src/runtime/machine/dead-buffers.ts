import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const YOUNG_BYTES_MAX = 8 * 1024 * 1024;
const OLD_BYTES_MAX = 16 * 1024 * 1024;
const CHECK_MS = 5;

/**
 * V8 lets about 100 MB of unused buffers pile up before it collects them. With a small heap a collection takes only
 * milliseconds, so this collects them sooner, for the rest of the process's life.
 * @returns the check that a timer runs. A loop that keeps timers waiting should call it too.
 */
export function limitDeadBuffers(): () => void {
  setFlagsFromString('--expose-gc');
  // Otherwise the buffers still count for a while after a collection.
  setFlagsFromString('--no-concurrent-array-buffer-sweeping');
  const collect = runInNewContext('gc') as NodeJS.GCFunction;
  const sizeBytes = (): number => getHeapStatistics().external_memory;
  let [afterMinor, afterMajor] = [sizeBytes(), sizeBytes()];
  const check = (): void => {
    if (sizeBytes() < afterMinor + YOUNG_BYTES_MAX) return;
    collect({ type: 'minor' });
    if (sizeBytes() > afterMajor + OLD_BYTES_MAX) {
      collect();
      afterMajor = sizeBytes();
    }
    afterMinor = sizeBytes();
  };
  setInterval(check, CHECK_MS).unref();
  return check;
}
