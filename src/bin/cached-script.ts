/**
 * Runs one of the bundled scripts (build-scripts.mjs) with V8's code cache from an earlier run (warm-up.ts). The cached
 * bytecode is used only if it is intact and matches both the source and the Node.js version. Otherwise the script is
 * compiled normally. The package has no install script, so the first start with each Node.js version creates the cache.
 */
import type * as Processes from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as V8 from 'node:v8';
import vm from 'node:vm';
import type * as Threads from 'node:worker_threads';
import { crc32 } from 'node:zlib';

export interface LoadedScript {
  readonly exports: unknown;
  readonly isFromCache: boolean;
  /** Writes the bytecode of all code that has run so far to the cache file. */
  saveCache(): void;
}

type Body = (
  exports: object,
  require: (name: string) => unknown,
  file: string,
  dir: string,
) => void;

/** Modules that the script's `require` returns instead of resolving these names. */
type Modules = Readonly<Record<string, unknown>>;

/**
 * The cache file starts with a checksum of the source and the bytecode, because V8 compares only the source's length.
 * The checksum is padded to eight bytes, because V8 copies bytecode that is not aligned.
 */
const CHECKSUM_BYTES = 8;
const WARM_UP_MAX_MS = 30_000;
const HEAP_FLAG = /--max[-_](old|semi)[-_]space[-_]size=\d+|--no-memory-reducer\b/g;

/**
 * Runs a script, which must be one function expression that wraps a CommonJS module. It must be ASCII, which decodes
 * ten times faster and takes half the memory.
 */
export function runScript(file: string, modules: Modules = {}): LoadedScript {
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
      // Parallel test workers may all write the cache at once.
      const temporary = `${file}.${process.pid}.cache`;
      fs.writeFileSync(temporary, Buffer.concat([checksum, bytecode]));
      fs.renameSync(temporary, cacheFileOf(file));
    },
  };
}

/**
 * Runs a script and returns its exports. Inside a sandbox such as Jest's, the script is evaluated in that sandbox, so
 * that it uses the sandbox's `Error` and `Date` classes. Bun and Deno also evaluate it without a cache, because they
 * report a version of Node.js whose bytecode they cannot use.
 */
export function exportsOfScript(file: string, modules: Modules = {}): unknown {
  const isNode = !('bun' in process.versions || 'deno' in process.versions);
  if (isNode && vm.runInThisContext('Object') === Object) {
    ensureCache(file);
    return runScript(file, modules).exports;
  }
  // oxlint-disable-next-line no-eval -- only so is it the sandbox's
  const body = globalThis.eval(
    `${fs.readFileSync(file, 'latin1')}//# sourceURL=${pathToFileURL(file).href}`,
  ) as Body;
  const exports = {};
  const require = createRequire(file);
  body(exports, (name): unknown => modules[name] ?? require(name), file, path.dirname(file));
  return exports;
}

/**
 * Creates the missing cache of a bundled script, if its directory is writable. This runs in a child process, so that
 * the warm-up leaves nothing behind in this one. A failure only makes the start slower.
 */
export function ensureCache(file: string): void {
  if (fs.existsSync(cacheFileOf(file))) return;
  try {
    fs.accessSync(path.dirname(file), fs.constants.W_OK);
    const { spawnSync } = createRequire(file)('node:child_process') as typeof Processes;
    const warmUp = pathToFileURL(path.join(file, '../../bin/warm-up.js'));
    const program = `await (await import(${JSON.stringify(warmUp)})).makeCache(${JSON.stringify(file)});`;
    spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: 'ignore',
      timeout: WARM_UP_MAX_MS,
      // Debuggers, loaders and coverage tools are meant for the parent.
      env: { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: '' },
    });
  } catch {
    // The directory is read-only, or child processes are not permitted.
  }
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
 * Runs `run` with the heap flags temporarily reset. V8 rejects bytecode that was created under different flags,
 * even though these do not affect bytecode. V8 reads these flags only at startup, so resetting them is harmless. A
 * worker thread must not do it, because flags are process-wide.
 */
function withoutHeapFlags<Result>(require: NodeJS.Require, run: () => Result): Result {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ').match(HEAP_FLAG);
  if (flags === null || !(require('node:worker_threads') as typeof Threads).isMainThread) {
    return run();
  }
  const v8 = require('node:v8') as typeof V8;
  for (const flag of flags) v8.setFlagsFromString(flag.replace(/\d+$/, '0').replace('--no-', '--'));
  try {
    return run();
  } finally {
    for (const flag of flags) v8.setFlagsFromString(flag);
  }
}
