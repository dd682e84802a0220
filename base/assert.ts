/**
 * Assertions, which stay enabled in production. A failed assertion is a bug in Quorate and throws `InvariantViolation`.
 * That fails the running statement with XX000, or the request of a peer. Anywhere else, the node logs it and exits. So
 * assert before changing shared state. Do not use assertions for bad input or I/O errors.
 */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof message === 'string' ? message : message());
}

/** Returns the value, asserting that it is neither undefined nor null. */
export function must<T>(value: T | undefined | null, message = 'value is missing'): T {
  if (value === undefined || value === null) throw new InvariantViolation(message);
  return value;
}

/** Makes the compiler check that all cases of a union are handled. */
export function unreachable(value: never): never {
  throw new InvariantViolation(`unreachable: ${JSON.stringify(value)}`);
}
