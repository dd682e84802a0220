/** Measures the size of the files in some directories, in the background and at a bounded rate. */
import fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';

const MEASURE_EVERY_MS = 10_000;
/** With very many files, the pause after a measurement is this many times its duration. */
const PAUSE_FACTOR = 5;

/**
 * Returns a function that returns the last measurement, or 0 before the first, and starts another if one is
 * due. Subdirectories are not included.
 */
export function watchSize(directories: readonly string[]): () => number {
  let bytes = 0;
  let dueMs = 0;
  return () => {
    const startMs = performance.now();
    if (startMs < dueMs) return bytes;
    dueMs = Infinity;
    void sizeOf(directories).then((measured) => {
      const endMs = performance.now();
      bytes = measured;
      dueMs = endMs + Math.max(MEASURE_EVERY_MS, (endMs - startMs) * PAUSE_FACTOR);
    });
    return bytes;
  };
}

/** Files are deleted while this runs, so errors are ignored. It uses one thread of the pool at a time. */
async function sizeOf(directories: readonly string[]): Promise<number> {
  let bytes = 0;
  for (const directory of directories) {
    for (const name of await fs.promises.readdir(directory).catch(() => [])) {
      const stats = await fs.promises.stat(path.join(directory, name)).catch(() => undefined);
      if (stats?.isFile() === true) bytes += stats.size;
    }
  }
  return bytes;
}
