/**
 * Runs one of the build's large scripts (`build-scripts.mjs`) with the bytecode that V8 made of it in an earlier run
 * (`warm-up.ts`). Bytecode is taken only if it is whole, of this source and of this Node.js; otherwise the script is
 * compiled as any other is. Running a script writes nothing.
 */
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as V8 from 'node:v8';
import vm from 'node:vm';
import type * as Threads from 'node:worker_threads';
import { crc32 } from 'node:zlib';

export interface RanScript {
  readonly exports: unknown;
  readonly isFromCache: boolean;
  /** Keeps the bytecode of all that has run so far. */
  saveCache(): void;
}

type Body = (
  exports: object,
  require: (name: string) => unknown,
  file: string,
  dir: string,
) => void;

/** What a script gets instead of what Node.js would find under these names. */
type Modules = Readonly<Record<string, unknown>>;

/**
 * Before the bytecode stands a checksum of the source and the bytecode: V8 compares only the source's length. It is padded,
 * since V8 copies what is not aligned.
 */
const CHECKSUM_BYTES = 8;
const HEAP_FLAG = /--max[-_](old|semi)[-_]space[-_]size=\d+/g;

/**
 * The script is one function, with the body of a CommonJS module. It is ASCII: that is decoded ten times as fast, and takes
 * half the memory.
 */
export function runScript(file: string, modules: Modules = {}): RanScript {
  const require = createRequire(file);
  const source = fs.readFileSync(file);
  const checksumOf = (bytecode: Buffer): number => crc32(bytecode, crc32(source));
  const cachedData = readCache(file, checksumOf);
  const exports = {};
  const script = withoutHeapFlags(require, () => {
    const compiled = new vm.Script(source.toString('latin1'), { filename: file, cachedData });
    const body = compiled.runInThisContext() as Body;
    body(
      exports,
      (name: string): unknown => modules[name] ?? require(name),
      file,
      path.dirname(file),
    );
    return compiled;
  });
  return {
    exports,
    isFromCache: script.cachedDataRejected === false,
    saveCache: () => {
      const bytecode = withoutHeapFlags(require, () => script.createCachedData());
      const checksum = Buffer.alloc(CHECKSUM_BYTES);
      checksum.writeUInt32LE(checksumOf(bytecode));
      fs.writeFileSync(cacheFileOf(file), Buffer.concat([checksum, bytecode]));
    },
  };
}

/** What a script exports. In a sandbox, as Jest has one, it runs there: its errors and dates have to be the sandbox's. */
export function exportsOfScript(file: string): unknown {
  if (vm.runInThisContext('Object') === Object) return runScript(file).exports;
  // oxlint-disable-next-line no-eval -- only so is it the sandbox's
  const body = globalThis.eval(
    `${fs.readFileSync(file, 'latin1')}//# sourceURL=${pathToFileURL(file).href}`,
  ) as Body;
  const exports = {};
  body(exports, createRequire(file), file, path.dirname(file));
  return exports;
}

export function cacheFileOf(file: string): string {
  return `${file}.${process.version}-${process.platform}-${process.arch}.cache`;
}

function readCache(file: string, checksumOf: (bytecode: Buffer) => number): Buffer | undefined {
  try {
    const bytes = fs.readFileSync(cacheFileOf(file));
    const bytecode = bytes.subarray(CHECKSUM_BYTES);
    return bytes.readUInt32LE() === checksumOf(bytecode) ? bytecode : undefined;
  } catch {
    return undefined;
  }
}

/**
 * V8 refuses bytecode that was made under other flags, also under other sizes of the heap, which have no bearing on it.
 * It has read those when it started, so they can be unset for a moment. Not by a worker: flags are the whole process's.
 */
function withoutHeapFlags<Result>(require: NodeJS.Require, run: () => Result): Result {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ').match(HEAP_FLAG);
  if (flags === null || !(require('node:worker_threads') as typeof Threads).isMainThread) {
    return run();
  }
  const v8 = require('node:v8') as typeof V8;
  for (const flag of flags) v8.setFlagsFromString(flag.replace(/\d+$/, '0'));
  try {
    return run();
  } finally {
    for (const flag of flags) v8.setFlagsFromString(flag);
  }
}
