/**
 * Finds the application's own copy of `pg`, an optional peer dependency. Loading it would slow down every start, so it
 * is used only once the application has loaded it. Until then, no code can have registered a type parser with it or
 * hold one of its classes for an `instanceof` test.
 */
import { createRequire } from 'node:module';
import type pg from 'pg';

type Pg = typeof pg;

const moduleRequire = createRequire(import.meta.url);
const subscribers: ((pg: Pg) => void)[] = [];
let loaded: Pg | undefined;
let file: string | undefined;

/** Returns the path of the main module of `pg`, or an empty string if it is not installed. */
function pgFile(): string {
  try {
    return (file ??= moduleRequire.resolve('pg'));
  } catch {
    return (file = '');
  }
}

/** Returns `pg` if the application has loaded it. */
export function loadedPg(): Pg | undefined {
  if (loaded !== undefined) return loaded;
  const exports = moduleRequire.cache[pgFile()]?.exports as Partial<Pg> | undefined;
  if (exports?.Pool === undefined) return undefined;
  loaded = exports as Pg;
  for (const subscriber of subscribers) subscriber(loaded);
  return loaded;
}

/** Returns `pg`, and loads it if necessary. */
export function requirePg(): Pg {
  if (pgFile() === '') throw new Error('cursors and streams need the package "pg"; install it');
  return moduleRequire(pgFile()) as Pg;
}

/** Makes the instances of `own` pass `instanceof` for a class of `pg`, from the time when `loadedPg` finds it. */
export function inheritFromPg(own: { prototype: object }, name: 'Pool' | 'DatabaseError'): void {
  subscribers.push((pg) => void Object.setPrototypeOf(own.prototype, pg[name].prototype));
}
