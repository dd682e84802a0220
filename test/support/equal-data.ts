/**
 * A fast equality tester for byte arrays and for arrays of plain data, because `toEqual` takes microseconds for each
 * element. It only confirms equality, and leaves all other cases to `toEqual`.
 */
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';

/** Deeper values are left to `toEqual`, which detects cycles. */
const DEPTH_MAX = 6;

/** Excludes instances of classes: `toEqual` compares what they iterate over, which may be in private fields. */
function isPlainData(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return true;
  if (depth === DEPTH_MAX) return false;
  const isPlain = (part: unknown): boolean => isPlainData(part, depth + 1);
  if (Array.isArray(value)) return value.every(isPlain);
  return Object.getPrototypeOf(value) === Object.prototype && Object.values(value).every(isPlain);
}

function equalData(a: unknown, b: unknown): true | undefined {
  if (Array.isArray(a)) return isPlainData(a, 0) && isDeepStrictEqual(a, b) ? true : undefined;
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
  return a.constructor === b.constructor && Buffer.compare(a, b) === 0 ? true : undefined;
}

// This setup file runs before every test file, also in a reused worker, so register the tester only once.
const ADDED = Symbol.for('quorate.equalData');
if (!(ADDED in globalThis)) expect.addEqualityTesters([equalData]);
Object.assign(globalThis, { [ADDED]: true });
