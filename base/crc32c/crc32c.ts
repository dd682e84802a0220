/**
 * CRC-32C, the checksum in LevelDB's files. Node.js does not provide it, and a node computes it over all its data at
 * every start (ADR 0019). So a long input is first folded into a short one with the same checksum (crc32c-fold.wat).
 */
import { makeTables } from '../checksum.ts';
import { lazy } from '../lazy.ts';
import assembled from './data/crc32c-fold.json' with { type: 'json' };
import { threshold } from '../thresholds.ts';

const POLYNOMIAL = 0x82f63b78;
/** Folding leaves at least this many bytes, and removes a multiple of `LANE_BYTES`. */
const REST_BYTES = 209;
const LANE_BYTES = 16;
const FOLDED_BYTES_MIN = threshold('crc32c.FOLDED_BYTES_MIN', 384, 225);
/** The place of the input in the module's memory. */
const INPUT = 512;
const INPUT_BYTES_MAX = threshold('crc32c.INPUT_BYTES_MAX', 64 << 10, 512);

interface Folder {
  readonly fold: (at: number, size: number) => void;
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

/** TypeScript declares this global only in its library for browsers. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => {
    readonly exports: { readonly fold: Folder['fold']; readonly memory: { buffer: ArrayBuffer } };
  };
};

/** Undefined in a process that cannot run the module, as under `--jitless` or a limit on its address space. */
export const loadFolder = lazy((): { folder: Folder | undefined } => {
  try {
    const module = new WebAssembly.Module(Buffer.from(assembled.data.base64, 'base64'));
    const { fold, memory } = new WebAssembly.Instance(module).exports;
    const [bytes, view] = [new Uint8Array(memory.buffer), new DataView(memory.buffer)];
    return { folder: { fold, bytes, view } };
  } catch {
    return { folder: undefined };
  }
});

/** The eight tables for slicing-by-8. V8 needs no bounds checks for one constant array. */
const TABLES = new Int32Array(8 * 256);
const fillTables = lazy(() => {
  for (const [t, table] of makeTables(POLYNOMIAL, 8).entries()) TABLES.set(table, t * 256);
  return TABLES;
});

/** Returns the CRC-32C of `bytes[start, end)`. With `mayFold` false, it uses only the tables. */
export function crc32c(bytes: Uint8Array, start: number, end: number, mayFold = true): number {
  fillTables();
  const folder = mayFold && end - start >= FOLDED_BYTES_MIN.value ? loadFolder().folder : undefined;
  let crc = -1;
  let at = start;
  if (folder !== undefined) {
    for (; end - at >= FOLDED_BYTES_MIN.value; at += INPUT_BYTES_MAX.value) {
      const length = Math.min(end - at, INPUT_BYTES_MAX.value);
      crc = byFolding(folder, crc, new Uint8Array(bytes.buffer, bytes.byteOffset + at, length));
    }
  }
  if (at < end) crc = byTables(crc, new DataView(bytes.buffer, bytes.byteOffset, end), at, end);
  return ~crc >>> 0;
}

function byFolding({ fold, bytes, view }: Folder, crc: number, input: Uint8Array): number {
  bytes.set(input, INPUT);
  // Starting from `crc` is the same as starting from zero with `crc` in the first four bytes.
  view.setInt32(INPUT, view.getInt32(INPUT, true) ^ crc, true);
  const removed = (input.length - REST_BYTES) & -LANE_BYTES;
  fold(INPUT, removed);
  return byTables(0, view, 0, input.length - removed);
}

function byTables(initial: number, view: DataView, start: number, end: number): number {
  let crc = initial;
  let i = start;
  for (const wordsEnd = end - 7; i < wordsEnd; i += 8) {
    const low = crc ^ view.getInt32(i, true);
    const high = view.getInt32(i + 4, true);
    crc =
      (TABLES[0x700 + (low & 255)] ?? 0) ^
      (TABLES[0x600 + ((low >>> 8) & 255)] ?? 0) ^
      (TABLES[0x500 + ((low >>> 16) & 255)] ?? 0) ^
      (TABLES[0x400 + (low >>> 24)] ?? 0) ^
      (TABLES[0x300 + (high & 255)] ?? 0) ^
      (TABLES[0x200 + ((high >>> 8) & 255)] ?? 0) ^
      (TABLES[0x100 + ((high >>> 16) & 255)] ?? 0) ^
      (TABLES[high >>> 24] ?? 0);
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ (TABLES[(crc ^ view.getUint8(i)) & 255] ?? 0);
  return crc;
}

/**
 * Decodes a checksum stored by LevelDB. LevelDB masks its CRCs because the CRC of data that contains its own CRC is
 * weak.
 */
export function unmaskCrc(stored: number): number {
  const rotated = (stored - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}
