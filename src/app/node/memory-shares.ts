/**
 * Divides a node's memory budget among its caches and buffers. This module is pure arithmetic, and is the only place
 * where their size limits are chosen. The manual has a table of the shares.
 *
 * A fixed amount is reserved for the process itself, and the rest is divided into equal parts, of 16 MiB with the
 * default budget. Whatever a share cannot use because it has reached its cap goes to the block cache.
 *
 * A test checks that the shares add up to at most the budget. Apart from the heap limit, nothing bounds memory that is
 * not listed here.
 */
import { QuorateError } from '../../../base/errors.ts';

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** Size limits in bytes, each a multiple of 1 MiB. */
export interface MemoryShares {
  /** V8's old space, which holds the SQL layer's working data and the keys of the memtables and caches. */
  readonly oldSpaceBytes: number;
  /** One semi-space of V8's young generation, which takes three times this size. */
  readonly semiSpaceBytes: number;
  /**
   * A memtable is flushed to the engine at this size. The budget allows for two memtables and an overshoot of a quarter
   * of one.
   */
  readonly memoryTableBytes: number;
  /** Cache of the newest row versions that short scans have read. It uses both the old space and off-heap buffers. */
  readonly headCacheBytes: number;
  /** Cache of row pages and column vectors. Nearly all of it is off-heap. */
  readonly pageBytes: number;
  /** LevelDB's cache of uncompressed blocks. */
  readonly blockCacheBytes: number;
  /** LevelDB's own memtable. It keeps up to two. */
  readonly writeBufferBytes: number;
  /** Recent log entries that one range keeps in memory for lagging followers. Older entries are read from disk. */
  readonly raftTailBytes: number;
  /**
   * Limit on the in-memory log tails of all ranges together. Each range gets an equal share. A follower may exceed its
   * share with entries that it has yet to persist or apply, until those of all ranges reach this limit.
   */
  readonly raftTailsBytes: number;
  /** Limit on a range's uncommitted proposals. They stay in memory even beyond `raftTailBytes`. */
  readonly raftUncommittedBytes: number;
  /** Limit on the frames queued for slow peers, summed over all peers. */
  readonly peerQueuesBytes: number;
  /** Memory for the uncommitted writes of transactions. See `txnMemoryOf` and `txnMaxOf`. */
  readonly txnBytes: number;
  /** The default of `work_mem`: how much one operator of a statement may use. It is part of the old space. */
  readonly workMemBytes: number;
  /** The budget shared by all statements and sessions, including the caches of statements and plans. */
  readonly statementsBytes: number;
}

/** Reserved for code, stacks, V8's internal tables, sockets and file read buffers. */
const PROCESS_BYTES = 64 * MIB;
const PARTS = 124;

interface Share {
  readonly parts: number;
  readonly maxBytes: number;
  /** How many times this share counts against the budget. 0 means that it is contained in another share. */
  readonly times: number;
}

type Bounded = Exclude<keyof MemoryShares, 'blockCacheBytes'>;

const SHARES: Readonly<Record<Bounded, Share>> = {
  // The cap equals V8's own default on large machines. A larger heap has longer garbage collection pauses.
  oldSpaceBytes: { parts: 54, maxBytes: 4096 * MIB, times: 1 },
  semiSpaceBytes: { parts: 2, maxBytes: 32 * MIB, times: 3 },
  // Larger memtables flush frequently updated rows less often, but leave more log to replay after a restart.
  memoryTableBytes: { parts: 8, maxBytes: 256 * MIB, times: 2.25 },
  headCacheBytes: { parts: 2, maxBytes: 1024 * MIB, times: 1 },
  // Effectively uncapped, because long scans are many times faster from memory.
  pageBytes: { parts: 12, maxBytes: 2 ** 40, times: 1 },
  writeBufferBytes: { parts: 1, maxBytes: 64 * MIB, times: 2 },
  raftTailBytes: { parts: 2, maxBytes: 128 * MIB, times: 0 },
  raftTailsBytes: { parts: 4, maxBytes: 512 * MIB, times: 1 },
  raftUncommittedBytes: { parts: 4, maxBytes: 256 * MIB, times: 0 },
  peerQueuesBytes: { parts: 6, maxBytes: 1024 * MIB, times: 1 },
  txnBytes: { parts: 16, maxBytes: 512 * MIB, times: 1 },
  workMemBytes: { parts: 4, maxBytes: 256 * MIB, times: 0 },
  // Half of the old space, because sizes are only estimated and the old space holds other data too.
  statementsBytes: { parts: 27, maxBytes: 2048 * MIB, times: 0 },
};
const BLOCK_CACHE_PARTS = 4;
/**
 * LevelDB rewrites its whole first level after every four write buffers. With a small budget, its two buffers therefore
 * grow toward this size, one at the expense of the block cache and one at that of the row pages.
 */
const WRITE_BUFFER_WANTED = 16 * MIB;
const WRITE_BUFFER_PARTS_MAX = 2.5;
/** The engine takes the size as a 32-bit number. */
const BLOCK_CACHE_MAX_BYTES = 4095 * MIB;

export const DEFAULT_MEMORY_BYTES = 2048 * MIB;
/** With less memory, a few dozen clients loading rows can exhaust the V8 heap. */
export const MIN_MEMORY_BYTES = 512 * MIB;
const MAX_MEMORY_BYTES = 2 ** 40;
/**
 * Fraction of a container's memory limit that goes to nodes. The rest is for the supervisor, the allocator's free lists
 * and the kernel's page cache.
 */
export const CONTAINER_FRACTION = 0.8;

/** Divides a budget into shares. Throws if the budget is out of range. */
export function sharesOf(budgetBytes: number): MemoryShares {
  if (!(budgetBytes >= MIN_MEMORY_BYTES && budgetBytes <= MAX_MEMORY_BYTES)) {
    const bounds = `at least ${formatSize(MIN_MEMORY_BYTES)} and at most ${formatSize(MAX_MEMORY_BYTES)}`;
    throw new QuorateError('config', `the memory budget of a node must be ${bounds}`);
  }
  const partBytes = (budgetBytes - PROCESS_BYTES) / PARTS;
  let leftBytes = 0;
  const share = (name: Bounded): number => {
    const { parts, maxBytes, times } = SHARES[name];
    const due = wholeMib(parts * partBytes);
    const bytes = Math.min(due, maxBytes);
    leftBytes += (due - bytes) * times;
    return bytes;
  };
  const shares = {
    oldSpaceBytes: share('oldSpaceBytes'),
    semiSpaceBytes: powerOfTwo(share('semiSpaceBytes')),
    memoryTableBytes: share('memoryTableBytes'),
    headCacheBytes: share('headCacheBytes'),
    pageBytes: share('pageBytes'),
    writeBufferBytes: share('writeBufferBytes'),
    raftTailBytes: share('raftTailBytes'),
    raftTailsBytes: share('raftTailsBytes'),
    raftUncommittedBytes: share('raftUncommittedBytes'),
    peerQueuesBytes: share('peerQueuesBytes'),
    txnBytes: share('txnBytes'),
    workMemBytes: share('workMemBytes'),
    statementsBytes: share('statementsBytes'),
  };
  const cacheBytes = wholeMib(BLOCK_CACHE_PARTS * partBytes + leftBytes);
  const wantedBytes = Math.min(WRITE_BUFFER_WANTED, wholeMib(WRITE_BUFFER_PARTS_MAX * partBytes));
  const extraBytes = Math.max(0, wantedBytes - shares.writeBufferBytes);
  return {
    ...shares,
    writeBufferBytes: shares.writeBufferBytes + extraBytes,
    pageBytes: shares.pageBytes - extraBytes,
    blockCacheBytes: Math.min(cacheBytes - extraBytes, BLOCK_CACHE_MAX_BYTES),
  };
}

/** Returns how many bytes of writes one transaction buffers in memory before it spills to a scratch file. */
export function txnMemoryOf({ txnBytes }: MemoryShares): number {
  return txnBytes / 4;
}

/** Returns the memory that buffered writes leave free, so that bulk writers do not disable the lookahead of others. */
export function txnReserveOf({ txnBytes }: MemoryShares): number {
  return txnBytes / 8;
}

/**
 * Returns the default of `txn_max_bytes`. It is chosen so that the in-memory index over that many spilled writes fits
 * in `txnBytes`.
 */
export function txnMaxOf({ txnBytes }: MemoryShares): number {
  return txnBytes * 16;
}

/**
 * Returns the number and heap size of the worker processes for offloaded calls. They have no share of their own: a
 * running call is charged to `statementsBytes`. Each worker gets about as much heap as the node allows one call
 * (`v8-heap-gauge.ts`).
 */
export function callWorkersOf(
  budgetBytes: number | undefined,
  v8LimitBytes: number,
): { readonly count: number; readonly heapBytes: number } {
  const heapBytes = wholeMib(heapLimitsOf(budgetBytes, v8LimitBytes).heapBytes * 0.75);
  return { count: (budgetBytes ?? DEFAULT_MEMORY_BYTES) < DEFAULT_MEMORY_BYTES ? 1 : 2, heapBytes };
}

/** Returns the most memory that all shares and the process itself can use together. */
export function sumOf(shares: MemoryShares): number {
  const bounded = Object.keys(SHARES) as Bounded[];
  return bounded.reduce(
    (sum, name) => sum + shares[name] * SHARES[name].times,
    PROCESS_BYTES + shares.blockCacheBytes,
  );
}

/**
 * After a few quiet seconds, V8's memory reducer frees the hidden classes of short-lived objects, and so discards the
 * optimized code of every statement. V8 reads this flag only at startup, and `NODE_OPTIONS` does not accept it.
 */
export const KEEP_COMPILED_CODE = '--no-memory-reducer';

/**
 * Returns the Node.js flags that limit the heap to its share. V8 reads them only at startup, so the parent process must
 * pass them. Without a budget, V8 chooses the size of the old space.
 */
export function heapFlags(budgetBytes: number | undefined): readonly string[] {
  const { oldSpaceBytes, semiSpaceBytes } = sharesOf(budgetBytes ?? DEFAULT_MEMORY_BYTES);
  // Most of a statement's allocations are garbage when it ends. A large young generation collects them before they are
  // promoted.
  const semiSpace = `--max-semi-space-size=${semiSpaceBytes / MIB}`;
  if (budgetBytes === undefined) return [semiSpace];
  return [`--max-old-space-size=${oldSpaceBytes / MIB}`, semiSpace];
}

/**
 * Returns environment variables for a node's process. By default glibc keeps freed buffers of up to 32 MiB for reuse,
 * in a separate arena for each thread, which a small budget cannot afford.
 */
export function allocatorSettings(budgetBytes: number | undefined): Record<string, string> {
  return isSmall(budgetBytes) ? { MALLOC_MMAP_THRESHOLD_: '60000', MALLOC_ARENA_MAX: '2' } : {};
}

/**
 * Returns the size of the blocks from which Node.js cuts small buffers. One live buffer keeps its whole block alive,
 * and every connection has a few. A small budget cannot afford that with the default of 64 KiB.
 */
export function bufferPoolBytesOf(budgetBytes: number | undefined): number {
  return isSmall(budgetBytes) ? 8 << 10 : 64 << 10;
}

function isSmall(budgetBytes: number | undefined): boolean {
  return budgetBytes !== undefined && budgetBytes < GIB;
}

/** Returns the heap limit that V8 has when it is started with these shares. */
export function heapBytesOf({ oldSpaceBytes, semiSpaceBytes }: MemoryShares): number {
  return oldSpaceBytes + SHARES.semiSpaceBytes.times * semiSpaceBytes;
}

/**
 * The limits that the heap gauge enforces. `v8LimitBytes` is V8's own limit, including the nursery. If a budget is set,
 * the old space's share applies even if the process was started without the matching V8 flags.
 */
export function heapLimitsOf(
  budgetBytes: number | undefined,
  v8LimitBytes: number,
): { readonly heapBytes: number; readonly totalBytes: number } {
  const shares = sharesOf(budgetBytes ?? DEFAULT_MEMORY_BYTES);
  const nurseryBytes = heapBytesOf(shares) - shares.oldSpaceBytes;
  const ofV8 = Math.max(v8LimitBytes - nurseryBytes, v8LimitBytes / 2);
  const heapBytes = budgetBytes === undefined ? ofV8 : Math.min(ofV8, shares.oldSpaceBytes);
  const nativeBytes = PROCESS_BYTES + shares.blockCacheBytes + 2 * shares.writeBufferBytes;
  const bufferBytes = sumOf(shares) - nativeBytes - heapBytesOf(shares);
  return { heapBytes, totalBytes: heapBytes + bufferBytes };
}

/**
 * Returns the default budget for each of `nodeCount` nodes that share a container's memory limit. Returns undefined if
 * there is no limit below the machine's memory.
 */
export function budgetWithin(
  { limitBytes, machineBytes }: { readonly limitBytes: number; readonly machineBytes: number },
  nodeCount: number,
): number | undefined {
  if (!(limitBytes > 0 && limitBytes < machineBytes)) return undefined;
  const share = wholeMib((limitBytes * CONTAINER_FRACTION) / nodeCount);
  return Math.min(Math.max(share, MIN_MEMORY_BYTES), MAX_MEMORY_BYTES);
}

/** Parses a size such as `512MiB` or `1.5GiB` into bytes. Returns undefined for any other format. */
export function parseSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)(MiB|GiB)$/i.exec(text.trim());
  if (match === null) return undefined;
  return Math.floor(Number(match[1]) * (match[2]?.toLowerCase() === 'gib' ? GIB : MIB));
}

/** Formats a size in GiB if it is a whole number of them, and otherwise in MiB. */
export function formatSize(bytes: number): string {
  return bytes % GIB === 0 ? `${bytes / GIB}GiB` : `${Math.floor(bytes / MIB)}MiB`;
}

function wholeMib(bytes: number): number {
  return Math.floor(bytes / MIB) * MIB;
}

/** Rounds down to a power of two. V8 would otherwise round the semi-space size up, beyond its share. */
function powerOfTwo(bytes: number): number {
  return 2 ** Math.floor(Math.log2(bytes));
}
