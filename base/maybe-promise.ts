/**
 * A value that is either available now or promised. Hot paths, such as a read at a local leader, return synchronously,
 * and only an operation that has to wait pays for a promise. Typical use: `const v = isPromise(r) ? await r : r`.
 */
export type MaybePromise<T> = T | Promise<T>;

export function isPromise<T>(value: T): value is T & Promise<Awaited<T>> {
  return value instanceof Promise;
}

export function thenMaybe<T, U>(
  value: MaybePromise<T>,
  next: (value: T) => MaybePromise<U>,
): MaybePromise<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}

/** Visits the items in order. It stays synchronous until a visit returns a promise. */
export function eachMaybe<T>(
  items: readonly T[],
  visit: (item: T) => MaybePromise<void>,
  from = 0,
): MaybePromise<void> {
  for (let i = from; i < items.length; i++) {
    const done = visit(items[i] as T);
    if (isPromise(done)) return done.then(() => eachMaybe(items, visit, i + 1));
  }
  return undefined;
}

/**
 * Ignores the result of a read that the caller will repeat on its asynchronous path. A failure is reported by the
 * repeated read.
 */
export function abandon(read: Promise<unknown>): void {
  read.catch(() => undefined);
}

/**
 * Like `Promise.all`, but waits for all the promises even if one rejects, so that no work goes on behind the caller.
 */
export function allEnded<const T extends readonly unknown[]>(
  promises: T,
): Promise<{ -readonly [P in keyof T]: Awaited<T[P]> }> {
  return Promise.all(promises).catch(async () => {
    await Promise.allSettled(promises);
    // This reports the first failure in the order of the list.
    return Promise.all(promises);
  });
}
