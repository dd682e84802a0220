/**
 * The globals that test environments replace or remove, as the runtime itself defines them. The build makes all of
 * Quorate's code use these (rolldown.config.ts).
 *
 * Classes that the test sees, such as `Date`, `Error` and `Array`, are not listed. They must be the test's own.
 */
import { Buffer } from 'node:buffer';
import vm from 'node:vm';

type Globals = typeof globalThis;

/** The global object outside Jest's sandbox. */
const outside = vm.runInThisContext('globalThis') as Globals;
export const { AbortController, AbortSignal, TextDecoder, TextEncoder, structuredClone } = outside;

/** With jsdom, a `Buffer` is not an instance of the global `Uint8Array`. */
export const Uint8Array = (Object.getPrototypeOf(Buffer.prototype) as object)
  .constructor as Globals['Uint8Array'];

/** The `Intl` of fake timers takes the Unix time 0 for the present. */
export const Intl = vm.runInNewContext('Intl') as Globals['Intl'];
