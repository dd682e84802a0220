/**
 * Watches. The position advances only with a complete reply of `coord.watch`, so a poll can be repeated on any node. No
 * poll runs while the consumer handles a revision.
 */
import { longPoll, onAnyConnection, type TextRow } from './connection.ts';
import { codeOf, CoordError, SQLSTATE } from './errors.ts';
import { parseExactly } from './exact-json.ts';
import { list } from './listing.ts';
import type { Change, Pool, Revision, Row, WatchOptions } from './types.ts';
import { anySignal, GIVE_UP_MS } from './waiting.ts';

const WATCH = `
  SELECT revision::text, op, key::text, old::text, new::text, table_name
  FROM coord.watch($1::text[], after => $2::bigint, prefix => $3::text[], timeout => $4::interval)`;

/** Yields the changes of the tables, one whole revision at a time. Table names are written as in SQL. */
export function watch<R = Row>(
  pool: Pool,
  tables: string | readonly string[],
  options: WatchOptions = {},
): AsyncIterableIterator<Revision<R>> {
  return stoppable(options.signal, (signal) =>
    revisionsOf<R>(pool, [tables].flat(), { ...options, signal }),
  );
}

/** Ends the iteration without an error on `signal` or `return()`, even while it waits for the next value. */
export function stoppable<T>(
  signal: AbortSignal | undefined,
  open: (signal: AbortSignal) => AsyncGenerator<T>,
): AsyncIterableIterator<T> {
  const returned = new AbortController();
  const stop = anySignal(signal, returned.signal);
  const values = open(stop);
  return {
    async next() {
      try {
        if (!stop.aborted) return await values.next();
      } catch (error) {
        if (!stop.aborted) throw error;
      }
      return { done: true, value: undefined };
    },
    return() {
      returned.abort();
      return values.return(undefined);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

export async function* revisionsOf<R>(
  pool: Pool,
  tables: readonly string[],
  { after, prefix: given, signal, onRetry }: WatchOptions,
): AsyncGenerator<Revision<R>> {
  const values = [given ?? []].flat().map(String);
  const prefix = values.length > 0 ? values : null;
  let options = { signal, onRetry, giveUpMs: GIVE_UP_MS };
  let position = after;
  if (position === undefined) {
    const listing = await onAnyConnection(pool, options, (each) => list<R>(each, tables, prefix));
    position = listing.revision;
    options = { signal, onRetry, giveUpMs: Infinity };
    yield listing;
  }
  for (;;) {
    const poll = { text: WATCH, values: [tables, `${position}`, prefix], isEmpty };
    const rows: readonly TextRow[] = await longPoll(pool, options, poll).catch(explain);
    options = { signal, onRetry, giveUpMs: Infinity };
    position = BigInt(String(rows.at(-1)?.[0]));
    yield* grouped<R>(rows.slice(0, -1));
  }
}

/** Every reply ends with a `resolved` row. */
function isEmpty(rows: readonly TextRow[]): boolean {
  return rows.length === 1;
}

function* grouped<R>(rows: readonly TextRow[]): Generator<Revision<R>> {
  let changes: Change<R>[] = [];
  for (const [i, [revision, op, ...rest]] of rows.entries()) {
    const [key, old, row] = rest.slice(0, 3).map(parseExactly);
    changes.push({ table: rest[3], op, key, old, new: row } as Change<R>);
    if (rows[i + 1]?.[0] === revision) continue;
    yield { revision: BigInt(String(revision)), isListing: false, changes };
    changes = [];
  }
}

function explain(error: unknown): never {
  if (codeOf(error) !== SQLSTATE.TOO_OLD) throw error;
  const { message, detail = '' } = error as { message: string; detail?: string };
  const advice = 'Discard the cached rows, and start a watch without "after" to list them again.';
  throw new CoordError(SQLSTATE.TOO_OLD, `${message}. ${detail} ${advice}`, error);
}
