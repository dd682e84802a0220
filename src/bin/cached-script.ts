/**
 * Runs one of the bundled scripts (build-scripts.mjs) with V8's code cache from an earlier run (warm-up.ts). The
 * package has no install script, so the first start with each build of Node.js creates the cache. A start also replaces
 * a cache that is damaged or stale, or that V8 rejects under the flags it was made for. Without a usable cache, the
 * script is compiled normally.
 */
import type * as Processes from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as V8 from 'node:v8';
import vm from 'node:vm';
import type * as Threads from 'node:worker_threads';
import type { Cache } from './bytecode-cache.ts';
import { NO_TAG, cacheFileOf, readCache, writeCache } from './bytecode-cache.ts';

export { cacheFileOf };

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

const WARM_UP_MAX_MS = 30_000;
/** After a warm-up has failed, for example on a full disk, starts do not try another for this long. */
const WARM_UP_PAUSE_MS = 3_600_000;
const HEAP_FLAG = /--max[-_](old|semi)[-_]space[-_]size=\d+|--no-memory-reducer\b/g;

/**
 * Runs a script, which must be one function expression that wraps a CommonJS module. It must be ASCII, which decodes
 * ten times faster and takes half the memory.
 */
export function runScript(file: string, modules: Modules = {}): LoadedScript {
  const source = fs.readFileSync(file);
  return runSource(file, source, readCache(file, source), modules);
}

function runSource(
  file: string,
  source: Buffer,
  cache: Cache | undefined,
  modules: Modules,
): LoadedScript {
  const require = createRequire(file);
  const exports = {};
  const script = withoutHeapFlags(require, () => {
    const compiled = new vm.Script(source.toString('latin1'), {
      filename: file,
      cachedData: cache?.bytecode,
    });
    const body = compiled.runInThisContext() as Body;
    body(exports, requireOf(file, modules), file, path.dirname(file));
    return compiled;
  });
  return {
    exports,
    isFromCache: script.cachedDataRejected === false,
    saveCache: () => {
      const bytecode = withoutHeapFlags(require, () => script.createCachedData());
      // A cache that replaces an intact one gets no tag, so that rejections cause only one replacement.
      writeCache(file, source, { bytecode, tag: cache === undefined ? ownTag(file) : NO_TAG });
    },
  };
}

function requireOf(file: string, modules: Modules): (name: string) => unknown {
  const require = createRequire(file);
  return (name): unknown => modules[name] ?? require(name);
}

function ownTag(file: string): number {
  const require = createRequire(file);
  return withoutHeapFlags(require, (require('node:v8') as typeof V8).cachedDataVersionTag);
}

/**
 * Runs a script and returns its exports. Inside a sandbox such as Jest's, the script is evaluated in that sandbox, so
 * that it uses the sandbox's `Error` and `Date` classes. Bun and Deno also evaluate it without a cache, because they
 * report a version of Node.js whose bytecode they cannot use.
 */
export function exportsOfScript(file: string, modules: Modules = {}): unknown {
  const isNode = !('bun' in process.versions || 'deno' in process.versions);
  if (isNode && vm.runInThisContext('Object') === Object) {
    const source = fs.readFileSync(file);
    const cache = readCache(file, source) ?? replaceCache(file, source);
    const { exports, isFromCache } = runSource(file, source, cache, modules);
    // The warm-up runs with V8's default flags, so it cannot help a process that has other flags.
    if (!isFromCache && cache !== undefined && cache.tag === ownTag(file))
      replaceCache(file, source);
    return exports;
  }
  // oxlint-disable-next-line no-eval -- only so is it the sandbox's
  const body = globalThis.eval(
    `${fs.readFileSync(file, 'latin1')}//# sourceURL=${pathToFileURL(file).href}`,
  ) as Body;
  const exports = {};
  body(exports, requireOf(file, modules), file, path.dirname(file));
  return exports;
}

/** Creates the cache of a bundled script unless it has an intact one. */
export function ensureCache(file: string): void {
  const source = fs.readFileSync(file);
  if (readCache(file, source) === undefined) replaceCache(file, source);
}

/**
 * Runs the warm-up in a child process, so that it leaves nothing behind in this one, and returns the new cache. A
 * failure only makes the start slower.
 *
 * A marker file exists while a warm-up runs, and remains if it fails. Other starts then do without the cache. The marker
 * only saves work: two warm-ups at once are safe.
 */
function replaceCache(file: string, source: Buffer): Cache | undefined {
  const marker = warmUpMarkerOf(file);
  try {
    const markedMs = fs.statSync(marker, { throwIfNoEntry: false })?.mtimeMs;
    if (markedMs !== undefined && Math.abs(Date.now() - markedMs) > WARM_UP_PAUSE_MS)
      fs.rmSync(marker);
    fs.writeFileSync(marker, '', { flag: 'wx' });
    const { spawnSync } = createRequire(file)('node:child_process') as typeof Processes;
    const warmUp = pathToFileURL(path.join(file, '../warm-up.js'));
    const program = `await (await import(${JSON.stringify(warmUp)})).makeCache(${JSON.stringify(file)});`;
    const { status } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: 'ignore',
      timeout: WARM_UP_MAX_MS,
      // Debuggers, loaders and coverage tools are meant for the parent.
      env: { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: '' },
    });
    const cache = status === 0 ? readCache(file, source) : undefined;
    if (cache !== undefined) fs.rmSync(marker, { force: true });
    return cache;
  } catch {
    // The marker exists, the directory is read-only, or child processes are not permitted.
    return undefined;
  }
}

/** The name ends like that of a cache, so that the package excludes it too. */
export function warmUpMarkerOf(file: string): string {
  return cacheFileOf(file).replace(/cache$/, 'warm-up.cache');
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
