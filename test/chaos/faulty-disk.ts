/** Makes the disk of a running process slow or read-only, with the library in faulty-disk.c. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { ROOT } from '../support/project-root.ts';

const CONTROL_BYTES = { healthy: '-', slow: 's', 'read-only': 'r' };

/** Compiles the library into `dir`. Returns its path, or undefined if this is not Linux with a C compiler. */
export function buildFaultyDisk(dir: string): string | undefined {
  if (process.platform !== 'linux') return undefined;
  const library = path.join(dir, 'faulty-disk.so');
  const source = path.join(ROOT, 'test/chaos/faulty-disk.c');
  const { status } = spawnSync('cc', ['-shared', '-fPIC', '-O2', '-o', library, source, '-ldl']);
  return status === 0 ? library : undefined;
}

export class FaultyDisk {
  readonly environment: Readonly<Record<string, string>>;
  readonly #file: string;

  constructor(library: string, file: string) {
    this.#file = file;
    this.environment = { LD_PRELOAD: library, FAULTY_DISK: file };
    fs.writeFileSync(file, CONTROL_BYTES.healthy);
  }

  set(state: keyof typeof CONTROL_BYTES): void {
    // The process has mapped the file, so it must not be truncated.
    fs.writeFileSync(this.#file, CONTROL_BYTES[state], { flag: 'r+' });
  }
}
