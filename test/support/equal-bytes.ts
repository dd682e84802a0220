/** `toEqual` takes microseconds for each byte. This says at once that bytes are equal, and leaves all else to it. */
import { expect } from 'vitest';

function equalBytes(a: unknown, b: unknown): true | undefined {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
  return a.constructor === b.constructor && Buffer.compare(a, b) === 0 ? true : undefined;
}

// This runs before each file, also in a worker that has had others.
const ADDED = Symbol.for('quorate.equalBytes');
if (!(ADDED in globalThis)) expect.addEqualityTesters([equalBytes]);
Object.assign(globalThis, { [ADDED]: true });
